// SPDX-License-Identifier: Apache-2.0
/** The options with which a server is started. */

import type { Log } from "../../runtime/telemetry/log.ts";
import type { Entries } from "../../runtime/threads/entries.ts";
import type { LastGood } from "../../runtime/threads/messages.ts";
import type { NodeConfig } from "../../state/config/node.ts";
import type { UpgradeStatus } from "../../state/documents/documents.ts";
import type { Early } from "./early.ts";
import type { Predecessor } from "./upgrade/handover.ts";

export interface DaemonOptions {
  readonly node: NodeConfig;
  readonly configFile: string;
  readonly entries: Entries;
  readonly log: Log;
  /** The work that was begun before the configuration was read. */
  readonly early?: Early | null;
  /**
   * The configuration if the main thread has it already: the one just read, or the last good one if
   * the file has errors.
   */
  readonly lastGood?: LastGood | null;
  /** Its `digestAccessSettings`, which is known also without its folders of zone files. */
  readonly accessDigest?: string | undefined;
  readonly predecessor?: Predecessor | null;
  readonly onUpgrade?: (status: UpgradeStatus) => void;
}
