package advice

import "fmt"

// A Command is what the user pastes into a shell: one call of a program, or several, with any comment. It has no prose.
// Words in capitals are placeholders.
type Command string

// Commandf formats a command. Quote the arguments that the user or a cluster has chosen with text.Quote.
func Commandf(format string, args ...any) Command { return Command(fmt.Sprintf(format, args...)) }

// Hint returns a hint that consists of the command.
func (c Command) Hint() Hint { return Hintf("%s", c) }

// MemberStatus shows the members, their problems, and what to do about them.
const MemberStatus Command = "etcdha member status"

// EmergencySave returns the command that saves the data of one member, even without quorum.
func EmergencySave(endpoint string) Command {
	return Command("etcdha snapshot save FILE --emergency --endpoints=" + endpoint)
}
