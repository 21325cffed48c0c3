// SPDX-License-Identifier: Apache-2.0
/** The fields of a saved last good configuration, and of an edit of it (last-good.ts). */

import type { LastGood } from "../../runtime/threads/messages.ts";
import type { StateChanges } from "../../steering/resource/changes.ts";
import type { zonesToRuns } from "./zone-runs.ts";

export interface Saved {
  /**
   * With large folders: the zones, of which `lastGood` then has none. It is the first field, so
   * that the start of the file shows it.
   */
  readonly runs?: ReturnType<typeof zonesToRuns>;
  readonly configFile: string;
  readonly lastGood: LastGood;
  /** Identifies the program and the machine that read the text. */
  readonly reader: string;
  /** A random id, which an edit of this configuration has as its `baseId`. */
  readonly id: string;
}

/** A configuration as the changes to an earlier one, its base. */
export interface SavedEdit {
  /** The size of the packed base in octets. */
  readonly baseSize: number;
  readonly baseId: string;
  readonly changes: StateChanges;
  /** What has changed with the text. */
  readonly text: Pick<LastGood, "digest" | "faults" | "nodes">;
}
