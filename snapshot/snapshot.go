// Package snapshot takes backups of live etcd clusters, keeps them in a catalog, and verifies them.
//
// A save streams a snapshot from one member into a temporary file, the spool. Uploads to the stores read the spool as
// it grows; see [Save]. The output file is renamed and the manifests are written only after the snapshot has been
// verified. Verification covers the digest, the page structure, the records and, if cheap, the live member's HashKV;
// see [Verify].
//
// Objects are written once and never changed. New facts about a backup, such as reports, holds and releases, are new
// objects. Only [PrunePlan.ApplyAll] deletes backups.
package snapshot
