# Lint rules. `make check` runs them, `make fmt` applies the formatters.
# hack/layers/layers.md has the rules for imports, hack/operands the limit for conditions, and hack/calls those for cmp.Or and hints.
version: "2"

linters:
  default: none
  enable:
    - errcheck
    - errorlint
    - forbidigo
    - govet
    - ineffassign
    - lll
    - misspell
    - staticcheck
    - unused

  settings:
    errcheck:
      exclude-functions:
        # Text for a person: a reader that has gone away is no failure of the command. Only where the
        # argument is an io.Writer: a print to an *os.File or to a *bufio.Writer is still checked.
        - fmt.Fprint(io.Writer)
        - fmt.Fprintf(io.Writer)
        - fmt.Fprintln(io.Writer)
        # Their errors come back from Flush, and a hash has none.
        - fmt.Fprintf(*text/tabwriter.Writer)
        - fmt.Fprintln(*text/tabwriter.Writer)
        - fmt.Fprintf(hash.Hash)
        # A ReadCloser cannot write, so its Close loses nothing; what it read is checked by digest.
        - (io.ReadCloser).Close

    forbidigo:
      # With types, a renamed import and a function taken as a value are seen too.
      analyze-types: true
      forbid:
        - pattern: ^time\.(Now|Since|Until)$
          msg: the clock comes in with the options
        - pattern: ^(os\.Exit|log\.Fatal(f|ln)?)$
          msg: return the error; main alone knows exit codes
        - pattern: ^(fmt\.Print(f|ln)?|print(ln)?)$
          msg: results are written by cmd, to the writer it was given
        - pattern: ^((os|fs)\.ReadFile|tls\.LoadX509KeyPair)$
          msg: a file that is read whole needs a limit; see internal/textfile

    lll:
      line-length: 140
      tab-width: 1

  exclusions:
    rules:
      - linters: [forbidigo]
        path: ^(e2e|hack|internal/testing)/|test/|_test\.go$
        text: needs a limit
      # The clock, the terminal and the exit belong to the outermost layer; tests may measure time.
      # Each is named by its message above, which a renamed import does not change.
      - linters: [forbidigo]
        path: ^(cmd|e2e|hack|internal/testing|storage/storagetest)/|_test\.go$
        text: the clock comes in with the options
      - linters: [forbidigo]
        path: ^(cmd/|e2e/bench/|e2e/lab/up/|e2e/outside/)
        text: results are written by cmd
      - linters: [forbidigo]
        path: ^(cmd/etcdha|e2e/bench|e2e/lab/up|hack/ci/runner|hack/calls)/main\.go$
        text: main alone knows exit codes
      # A deferred Close is for the ways out that gave up, or for what was only read: what was written is
      # synced or closed before, with its error checked.
      - linters: [errcheck]
        source: ^\s*defer .*[cC]lose\(\)$
      # A test that cares how a Close ends asserts it.
      - linters: [errcheck]
        path: _test\.go$
        text: Error return value of .*Close. is not checked
      # age deprecates all keys that are not post-quantum. docs/decisions.md says why etcdha keeps them.
      - linters: [staticcheck]
        text: 'SA1019: filippo\.io/age.* keys are not post-quantum'

formatters:
  enable:
    - gofmt
    - gci
  settings:
    gci:
      sections: [standard, default, prefix(github.com/etcdha/etcdha)] # in every module

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
