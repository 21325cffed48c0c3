// SPDX-License-Identifier: Apache-2.0
/** Starts `azimuth announce` with the same section `node` that a server would start with. */

import { findLastGood } from "../../reconciler/reload/find-last-good.ts";
import { guardThread } from "../../runtime/telemetry/guard.ts";
import { writeStderr } from "../../runtime/telemetry/stderr.ts";
import { readNode, salvageNode } from "../../state/config/salvage.ts";
import { createAgentLog } from "../../steering/agent/log.ts";
import { requireAnycastSection, runAnnouncer } from "./main.ts";

/** Returns the exit code. */
export function announce(configFile: string): Promise<number> {
  guardThread("main");
  const sources = {
    read: () => readNode(configFile),
    fallback: () => findLastGood(configFile)?.node ?? salvageNode(configFile),
  };
  return runAnnouncer(sources, createAgentLog(writeStderr));
}

/** `azimuth announce --check`. Returns the exit code. */
export function checkAnnouncer(configFile: string): number {
  const node = requireAnycastSection(readNode(configFile));
  if (typeof node !== "string") return 0;

  writeStderr(`azimuth: ${node}\n`);
  return 1;
}
