// SPDX-License-Identifier: Apache-2.0
/**
 * Forwards the latency reports of browsers and of pushing agents between the servers of a cluster,
 * and from followers to the cluster. They travel in the messages about load, like the other reports
 * that need the role `report`.
 */

import { isRecordRegion } from "../../base/common/record-network.ts";
import type { Loop } from "../../reconciler/jobs/loop.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import type { LocatedReport } from "../../runtime/threads/cluster-messages.ts";
import { TAGS, type User } from "./users.ts";

/** The longest latency that is accepted. Anything longer does not measure the network. */
export const MS_MAX = 10_000;
/**
 * An agent that reports less has measured a proxy in front of its machine, or uses another unit.
 * Only the operator's own networks can be so near. Milliseconds.
 */
const AGENT_MS_MIN = 0.3;
/** An agent measures once a minute, and its clock may be wrong by some minutes. */
export const REPORT_AGE_MAX_MS = 600_000;

/** The subnets of a dynamic record are not the operator's own networks. */
export function isTooFastForAgent({ regions }: Pick<User, "regions">, ms: number): boolean {
  const isOwnNetwork = (region: string) => region.startsWith("net/") && !isRecordRegion(region);
  return ms < AGENT_MS_MIN && !regions.some(({ region }) => isOwnNetwork(region));
}

export function createOutbox(post: Host["post"]) {
  const reports: LocatedReport[] = [];
  return {
    add: (report: LocatedReport): void => void reports.push(report),
    tick(): void {
      if (reports.length > 0) post({ kind: "load-update", reports: reports.splice(0) });
    },
  };
}

/**
 * Validates a report from another server as the API would, and drops unknown regions. Null if it is
 * invalid.
 */
export function validateForwardedReport(
  core: Loop["core"],
  report: LocatedReport,
): LocatedReport | null {
  const { tag, latencies } = report;
  if (!Number.isInteger(tag) || tag < 0 || tag >= TAGS) return null;
  if (!latencies.every(({ ms }) => ms > 0 && ms <= MS_MAX)) return null;

  const regions = report.regions.filter(({ map, region }) =>
    core.maps.get(map)?.regions.some(({ name }) => name === region),
  );
  return { ...report, regions };
}
