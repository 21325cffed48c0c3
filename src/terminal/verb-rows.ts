// SPDX-License-Identifier: Apache-2.0
/**
 * The format of command descriptions, and the options that several commands share.
 *
 * Options belong to a command and come after it, since each command accepts only those that have an
 * effect. Options of several commands are defined once.
 */

export interface ArgumentRow {
  readonly name: string;
  readonly required: boolean;
  readonly doc: string;
}

export interface OptionRow {
  /** As commander reads it: `-o, --output <file>`. */
  readonly flags: string;
  readonly doc: string;
  readonly default?: string;
  readonly choices?: readonly string[];
  readonly required?: true;
}

export interface ExampleRow {
  readonly line: string;
  readonly doc: string;
}

export interface VerbRow {
  /** One word, or two: the group (`verbGroups`) and the verb in it. */
  readonly name: string;
  readonly summary: string;
  /** What it does beyond the summary, in sentences. */
  readonly doc: string;
  readonly arguments: readonly ArgumentRow[];
  readonly options: readonly OptionRow[];
  /** Meaning of exit code 1, or null if the verb never ends with it. */
  readonly negative: string | null;
  /** What exit code 2 means beside a command line that is not understood. */
  readonly trouble?: string;
  readonly examples: readonly ExampleRow[];
}

/** Where a configuration is looked for if none is named. */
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
/** For a server on another machine. */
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
/** What every verb takes that asks a server. */
export const ofServer = [socket, config, ...remote, json, color] as const;

/** Exit codes of all verbs. 70 is EX_SOFTWARE of sysexits.h. */
export const exitCodes = {
  GOOD: 0,
  NEGATIVE: 1,
  USAGE: 2,
  UNREACHABLE: 3,
  UNABLE: 4,
  BREACH: 70,
} as const;

/** Whose configuration can be taken over. */
export const importSources = ["bind", "gdnsd", "knot", "nsd"] as const;

export type ImportSource = (typeof importSources)[number];

/** Shells that the command line can be completed in. */
export const completionShells = ["bash", "zsh", "fish"] as const;
