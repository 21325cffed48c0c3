// SPDX-License-Identifier: Apache-2.0
/** How far a revision has come on the servers of a cluster and on those that follow it. */
import type { ClusterDocument, ClusterMember } from "./documents.ts";
import type { Standing } from "./served.ts";

type Server = Standing &
  Pick<ClusterMember, "revision" | "reasons"> &
  Partial<Pick<ClusterMember, "role">>;

/** `refuses`: the whole revision, or a part of it. */
export type Progress = "serves" | "refuses" | "pending" | "unreachable";

/**
 * Release 0.2.0 reports a revision as in force even if it refuses a part, and lists the errors. A secondary
 * zone that waits for its first transfer is among them, as an unreadable file. The lines are exchanged values:
 * that release sends nothing else.
 */
const EARLIER_REFUSAL = / error (?!FILE_UNREADABLE )[A-Z_]+/;

export function progressOf(server: Server, revision: number): Progress {
  const { role, reasons, report, refused = 0 } = server;
  // With a reason it can be reached, but has the state of another cluster.
  if (role === "unreachable") return reasons.length === 0 ? "unreachable" : "refuses";
  if (server.revision < revision) return refused >= revision ? "refuses" : "pending";
  // The report of its first revision comes a moment later, and says what that has ended.
  if (revision > 0 && refused === 0 && report?.ownZones?.length) return "pending";
  const isPartial =
    report === undefined
      ? reasons.some((one) => EARLIER_REFUSAL.test(one))
      : refused > 0 && refused >= revision && refused <= server.revision;
  return isPartial ? "refuses" : "serves";
}

/** `unsettled`: a server lags or differs, as it does for a moment after each change. */
export function conditionOf(cluster: ClusterDocument): "sound" | "unsettled" | "unsound" {
  const { trouble, revision, members, subscribers = [], following } = cluster;
  const servers: Server[] = [...members, ...subscribers];
  if (following?.inForce !== undefined) {
    const { inForce, reasons = [], report } = following;
    servers.push({
      revision: inForce,
      reasons,
      report,
      refused: reasons.length > 0 ? revision : 0,
    });
  }
  const states = new Set(servers.map((one) => progressOf(one, revision)));
  const lacksOne = states.has("unreachable") && revision > 0;
  if (trouble !== "" || lacksOne || states.has("refuses")) return "unsound";
  if (cluster.shutOut?.length) return "unsound";
  const differs = servers.some(
    ({ differs = [], store }) => differs.length > 0 || store?.isShared === false,
  );
  // A server that follows the cluster knows none of its servers, and takes them to have no such states.
  const reports = servers.flatMap(({ report }) => report ?? []);
  const local = reports.map(({ localForced = [] }) =>
    localForced
      .map(({ subject, state }) => `${subject} ${state}`)
      .sort()
      .join(),
  );
  const drainsDiffer = new Set(following === undefined ? local : [...local, ""]).size > 1;
  return differs || drainsDiffer || states.has("pending") ? "unsettled" : "sound";
}
