// SPDX-License-Identifier: Apache-2.0
/**
 * Defines the rows that describe a command (verb) for the parser and the help, along with shared
 * options and the exit codes.
 *
 * Options belong to a command and come after it, since each command accepts only those that have an
 * effect. Options of several commands are defined once.
 */

/** A condition for an argument or the value of an option, and the usage error if it fails. */
export interface Check {
  readonly holds: (text: string) => boolean;
  readonly message: string;
}

export interface ArgumentRow {
  readonly name: string;
  readonly required: boolean;
  readonly doc: string;
  readonly check?: Check;
  /** All valid values, for the parser and for completion. */
  readonly values?: readonly string[];
  /** The last argument may take all words that are left. It has no `check`. */
  readonly isRepeated?: true;
}

/** As the usage line has it: `<name>`, `[name]` or `<name...>`. */
export function argumentText({ name, required, isRepeated }: ArgumentRow): string {
  const text = isRepeated ? `${name}...` : name;
  return required ? `<${text}>` : `[${text}]`;
}

export interface OptionRow {
  /** As commander reads it: `-o, --output <file>`. */
  readonly flags: string;
  readonly doc: string;
  readonly default?: string;
  readonly choices?: readonly string[];
  readonly required?: true;
  readonly check?: Check;
}

export interface ExampleRow {
  readonly line: string;
  readonly doc: string;
}

/** Describes the first word of two-word verbs, if that word is not a verb itself. */
export interface GroupRow {
  readonly name: string;
  readonly summary: string;
  readonly doc: string;
}

export interface VerbRow {
  /** One word, or two: the group and the verb in it. */
  readonly name: string;
  readonly summary: string;
  /** Details beyond the summary, in sentences. */
  readonly doc: string;
  readonly arguments: readonly ArgumentRow[];
  readonly options: readonly OptionRow[];
  /** Meaning of exit code 1, or null if the verb never ends with it. */
  readonly negative: string | null;
  /** Meaning of exit code 2, in addition to a usage error. */
  readonly trouble?: string;
  readonly examples: readonly ExampleRow[];
}

/** Default paths of the configuration, in the order in which they are tried. */
export const CONFIG_PLACES = ["./azimuth.yaml", "/etc/azimuth/azimuth.yaml"] as const;

const places = CONFIG_PLACES.join(", then ");

export const configArgument: ArgumentRow = {
  name: "config",
  required: false,
  doc: `Configuration file. Default: ${places}.`,
};
export const config: OptionRow = { flags: "-c, --config <file>", doc: configArgument.doc };
export const json: OptionRow = { flags: "--json", doc: "Print JSON." };
export const color: OptionRow = {
  flags: "--color <when>",
  doc: "Use colours. `auto` uses them on a terminal, unless NO_COLOR is set.",
  default: "auto",
  choices: ["auto", "always", "never"],
};
export const socket: OptionRow = {
  flags: "--socket <path>",
  doc: "Control socket of the running server. Default: the one in the state folder of the configuration.",
};
export const remote: readonly OptionRow[] = [
  {
    flags: "--server <url>",
    doc: "Server on another machine, such as https://ns1.example.org:8443. Default: AZIMUTH_SERVER, unless --socket or --config is given.",
  },
  {
    flags: "--token-file <file>",
    doc: "File with the token for --server. Default: AZIMUTH_TOKEN_FILE.",
  },
  {
    flags: "--ca <file>",
    doc: "PEM file with the certificate of --server, or with its authorities. Default: AZIMUTH_CA, then the authorities of the system.",
  },
];
/** Options of every verb that sends requests to a server. */
export const ofServer = [socket, config, ...remote, json, color] as const;

/** Exit codes of all verbs. 70 is EX_SOFTWARE of sysexits.h. */
export const exitCodes = {
  GOOD: 0,
  NEGATIVE: 1,
  USAGE: 2,
  UNREACHABLE: 3,
  BREACH: 70,
} as const;

export const exitRows: readonly (readonly [number, string])[] = [
  [exitCodes.GOOD, "Success."],
  [
    exitCodes.NEGATIVE,
    "Negative result: an error was found, the request was refused, or the server is not ready.",
  ],
  [exitCodes.USAGE, "The command line is not valid."],
  [exitCodes.UNREACHABLE, "No server answered."],
  [exitCodes.BREACH, "Internal error. Please report the output."],
];
