// SPDX-License-Identifier: Apache-2.0
/** What a step of a migration is, and what it gets. */

export interface Draft {
  /** A copy of the state folder. A step changes, adds and removes files only here. */
  readonly folder: string;
  /** The state folder itself, for paths that are stored. */
  readonly stateFolder: string;
  /** The absolute path of the configuration, which may have errors. */
  readonly configFile: string;
  /** Logs what the operator must know, such as a damaged file that stays as it is. */
  warn(text: string): void;
}

export interface Step {
  /** The last format that can have what this step converts. */
  readonly from: number;
  /** What it converts, for messages. */
  readonly name: string;
  /** Changes nothing at a second run. An error ends the migration, and with it the start. */
  run(draft: Draft): void | Promise<void>;
}

/** What a step leaves to service.ts: the delegations whose DS has no known origin (ds-origin.ts). */
export const UNKNOWN_DS_FILE = "unknown-ds.json";
