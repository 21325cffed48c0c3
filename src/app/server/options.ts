// SPDX-License-Identifier: Apache-2.0
/** What a server is started with. */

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
  /** What was begun before the configuration was read. */
  readonly early?: Early | null;
  /** What is served because the configuration file has errors. */
  readonly lastGood?: LastGood | null;
  /** The server that hands over to this one. */
  readonly predecessor?: Predecessor | null;
  /** Called whenever an upgrade fares otherwise. */
  readonly onUpgrade?: (status: UpgradeStatus) => void;
}
