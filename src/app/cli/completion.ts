// SPDX-License-Identifier: Apache-2.0
/**
 * Scripts for shell completion, generated from the table of commands.
 *
 * All three shells use one table, which lists the words that may follow others. If it has none, the
 * shell completes file names.
 */

import type { GroupRow, OptionRow, VerbRow } from "../../runtime/terminal/verb-rows.ts";

export const shells = ["bash", "zsh", "fish"] as const;

export type Shell = (typeof shells)[number];

interface Table {
  readonly verbs: readonly VerbRow[];
  readonly groups: readonly GroupRow[];
}

interface Word {
  readonly word: string;
  readonly doc: string;
}

/**
 * The words and options that may follow `after`, which is a command, a group of commands, or "" for
 * the first word.
 */
interface CompletionPoint {
  readonly after: string;
  readonly words: readonly Word[];
  readonly options: readonly OptionRow[];
}

function listCompletionPoints({ verbs, groups }: Table): readonly CompletionPoint[] {
  const rows = verbs.map(({ name, summary, arguments: args, options }) => ({
    name,
    summary,
    options,
    values: args.flatMap((arg) => arg.values ?? []),
  }));
  const topLevel = [...rows.filter(({ name }) => !name.includes(" ")), ...groups];
  const listSubcommands = (group: string): Word[] =>
    rows.flatMap(({ name, summary }) => {
      const [first, second] = name.split(" ");
      return first === group && second !== undefined ? [{ word: second, doc: summary }] : [];
    });

  return [
    {
      after: "",
      words: topLevel.map(({ name, summary }) => ({ word: name, doc: summary })),
      options: [
        { flags: "-h, --help", doc: "Print the help." },
        { flags: "-v, --version", doc: "Print the version." },
      ],
    },
    ...groups.map(({ name }) => ({ after: name, words: listSubcommands(name), options: [] })),
    ...rows.map(({ name, values, options }) => ({
      after: name,
      words: [...values.map((word) => ({ word, doc: "" })), ...listSubcommands(name)],
      options,
    })),
  ];
}

function parseFlags({ flags }: OptionRow) {
  // `<file>` is a required value, and `[id]` an optional one. Only the former counts as
  // `takesValue`.
  const [names = "", value = null] = flags.split(/ (?=[<[])/);
  const all = names.split(", ");
  return {
    all,
    short: all.find((flag) => /^-\w$/.test(flag))?.slice(1) ?? null,
    long: all.find((flag) => flag.startsWith("--"))?.slice(2) ?? null,
    takesValue: value?.startsWith("<") === true,
  };
}

export function completionScript(shell: Shell, table: Table): string {
  if (shell === "bash") return bashScript(table);
  return shell === "zsh" ? zshScript(table) : fishScript(table);
}

const shellQuote = (text: string): string => `'${text.replaceAll("'", "'\\''")}'`;

function listGroupWords({ verbs }: Table): readonly string[] {
  return [
    ...new Set(verbs.flatMap(({ name }) => (name.includes(" ") ? [name.split(" ")[0]!] : []))),
  ];
}

function bashScript(table: Table): string {
  const cases = listCompletionPoints(table).map(({ after, words, options }) => {
    const flags = options.flatMap((option) => parseFlags(option).all).join(" ");
    const values = words.map(({ word }) => word).join(" ");
    return `    ${shellQuote(after)}) words=${shellQuote(values)} options=${shellQuote(flags)} ;;`;
  });
  return `# bash completion for azimuth
_azimuth() {
  local current="\${COMP_WORDS[COMP_CWORD]}" after="" words="" options=""
  [ "$COMP_CWORD" -gt 1 ] && after="\${COMP_WORDS[1]}"
  [ "$COMP_CWORD" -gt 2 ] && [[ "\${COMP_WORDS[2]}" != -* ]] && case "$after" in ${listGroupWords(table).join("|")}) after="$after \${COMP_WORDS[2]}" ;; esac
  case "$after" in
${cases.join("\n")}
  esac
  case "$current" in -*) words="$options" ;; esac
  COMPREPLY=($(compgen -W "$words" -- "$current"))
}
complete -o default -F _azimuth azimuth
`;
}

function zshScript(table: Table): string {
  const describeWord = ({ word, doc }: Word): string =>
    shellQuote(doc === "" ? word : `${word}:${doc.replaceAll(":", "\\:")}`);
  const cases = listCompletionPoints(table).map(({ after, words, options }) => {
    const flags = options.flatMap((option) =>
      parseFlags(option).all.map((word) => describeWord({ word, doc: option.doc })),
    );
    const values = words.map(describeWord).join(" ");
    return `    ${shellQuote(after)}) words_=(${values}) options_=(${flags.join(" ")}) ;;`;
  });
  return `#compdef azimuth
_azimuth() {
  local after=""
  local -a words_ options_
  (( CURRENT > 2 )) && after="$words[2]"
  (( CURRENT > 3 )) && [[ "$words[3]" != -* ]] && case "$after" in ${listGroupWords(table).join("|")}) after="$after $words[3]" ;; esac
  case "$after" in
${cases.join("\n")}
  esac
  if [[ "$PREFIX" == -* ]]; then _describe option options_
  elif (( $#words_ )); then _describe word words_
  else _files
  fi
}
if [[ "$funcstack[1]" == _azimuth ]]; then _azimuth "$@"; else compdef _azimuth azimuth; fi
`;
}

function fishScript(table: Table): string {
  const lines = listCompletionPoints(table).flatMap(({ after, words, options }) => {
    const prefix = `complete -c azimuth -n ${shellQuote(`__azimuth_after ${shellQuote(after)}`)}`;
    return [
      ...words.map(
        ({ word, doc }) => `${prefix} -f -a ${word}${doc === "" ? "" : ` -d ${shellQuote(doc)}`}`,
      ),
      ...options.map((option) => {
        const { short, long, takesValue } = parseFlags(option);
        const names = [short && `-s ${short}`, long && `-l ${long}`, takesValue && "-r"];
        return `${prefix} ${names.filter(Boolean).join(" ")} -d ${shellQuote(option.doc)}`;
      }),
    ];
  });
  return `# fish completion for azimuth
function __azimuth_after
    set -l said (commandline -opc)
    set -e said[1]
    set -l after "$said[1]"
    if test (count $said) -gt 1; and not string match -q -- '-*' $said[2]; and contains -- "$after" ${listGroupWords(table).join(" ")}
        set after "$said[1] $said[2]"
    end
    test "$after" = "$argv"
end
${lines.join("\n")}
`;
}
