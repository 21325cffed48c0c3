// SPDX-License-Identifier: Apache-2.0
/** All steps, in the order in which they run. */

import { auditIds } from "./audit-ids.ts";
import { unknownDs } from "./ds-origin.ts";
import { journalsStep } from "./journals/import.ts";
import { latencies, restoredMark } from "./json-files.ts";
import { raftLog } from "./raft-log.ts";
import { savedValues } from "./saved-values.ts";
import { secondaryZones } from "./secondary-zones.ts";
import type { Step } from "./step.ts";
import { storeRows } from "./stores.ts";
import { tableStep } from "./table.ts";

export const STEPS: readonly Step[] = [
  savedValues,
  tableStep,
  journalsStep,
  latencies,
  secondaryZones,
  restoredMark,
  auditIds,
  storeRows,
  raftLog,
  unknownDs,
];
