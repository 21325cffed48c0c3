// SPDX-License-Identifier: Apache-2.0
/** The fields of a saved last good configuration, and of an edit of it (last-good.ts). */

import type { LastGood } from "../../runtime/threads/messages.ts";
import type { StateChanges } from "../../steering/resource/changes.ts";
import type { zonesToRuns } from "./zone-runs.ts";

export interface Saved {
  /**
   * With large zone folders, the zones are here in a compact form (zone-runs.ts), and not in `lastGood`. It is written first,
   * so that `hadLargeFolders` need only read the start of the file.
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
  /** The size of the serialized base in octets. */
  readonly baseSize: number;
  readonly baseId: string;
  readonly changes: StateChanges;
  /** The fields of `LastGood` that depend on the text of the file. `nodes` counts its YAML nodes. */
  readonly text: Pick<LastGood, "digest" | "faults" | "nodes">;
}
