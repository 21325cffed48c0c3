// SPDX-License-Identifier: Apache-2.0
/**
 * Declares the functions that commands need from other parts of the program, which this folder may
 * not import (ARCHITECTURE.md, "Direction of imports"). src/app/server/actions.ts provides them.
 *
 * A function that only one feature needs does not belong here: see `withActions` in command.ts.
 */

import type { Fault } from "../../base/common/faults.ts";

import type { ApiAddress } from "./client.ts";
import type { OpenRemote } from "./remote.ts";

/**
 * The reason why a command has no result. `faults` are those of the configuration, if it had any.
 */
export interface Refusal {
  readonly error: string;
  readonly faults?: readonly Fault[];
}

export interface Actions {
  /** Version of this program, as in package.json. */
  readonly version: string;
  /** Absolute paths of its script and its Node.js, by which a server could start it. */
  readonly program: { readonly script: string; readonly node: string };

  /** Runs the server until it is stopped; resolves with the exit code of the process. */
  serve(config: string): Promise<number>;
  /** Migrates a restored state folder, which the caller has locked. Resolves with warnings. */
  migrateRestored(config: string, stateFolder: string): Promise<readonly string[]>;
  /** Path of the control socket of the server that runs with `config`; null if it is not known. */
  controlSocket(config: string): Promise<string | null>;
  /** Loopback address of the API of that server; null if it has none, or if it is not known. */
  apiAddress?(config: string): Promise<ApiAddress | null>;
  /** Reads token and authorities for a server on another machine; a string is the error. */
  readonly openRemote?: OpenRemote;
}
