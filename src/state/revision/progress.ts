// SPDX-License-Identifier: Apache-2.0
/**
 * Derives from the servers' reports whether each server or follower serves a revision, and the
 * overall condition of the cluster.
 */
import type { ClusterDocument, ClusterMember } from "./documents.ts";
import type { ServerSyncStatus } from "./served.ts";

type Server = ServerSyncStatus &
  Pick<ClusterMember, "revision" | "reasons"> &
  Partial<Pick<ClusterMember, "role">>;

/** `refuses` means that the server refuses the whole revision, or a part of it. */
export type Progress = "serves" | "refuses" | "pending" | "unreachable";

export function assessRevisionProgress(server: Server, revision: number): Progress {
  const { role, reasons, report, refused = 0 } = server;
  // An "unreachable" server with reasons can in fact be reached, but has the state of another
  // cluster.
  if (role === "unreachable") return reasons.length === 0 ? "unreachable" : "refuses";
  if (server.revision < revision) return refused >= revision ? "refuses" : "pending";
  // After a server's first revision, wait for its new report, which lists the own zones that the
  // revision has removed.
  if (revision > 0 && refused === 0 && report?.ownZones?.length) return "pending";

  const isPartial = refused > 0 && refused >= revision && refused <= server.revision;
  return isPartial ? "refuses" : "serves";
}

/**
 * Rates the cluster. `unsound` needs attention. `unsettled` means that a server lags or differs, as
 * it does for a moment after each change.
 */
export function assessClusterCondition(
  cluster: ClusterDocument,
): "sound" | "unsettled" | "unsound" {
  const { trouble, revision, members, subscribers = [], following } = cluster;
  const servers: Server[] = [...members, ...subscribers];
  if (following !== undefined) {
    const { inForce, reasons, report } = following;
    servers.push({
      revision: inForce,
      reasons,
      report,
      refused: reasons.length > 0 ? revision : 0,
    });
  }

  const states = new Set(servers.map((server) => assessRevisionProgress(server, revision)));
  const hasUnreachable = states.has("unreachable") && revision > 0;
  if (trouble !== "" || hasUnreachable || states.has("refuses")) return "unsound";
  if (cluster.shutOut?.length || cluster.otherVersions?.length) return "unsound";

  const hasDifferences = servers.some(
    ({ differs = [], store }) => differs.length > 0 || store?.isShared === false,
  );
  // A follower has no reports from the cluster's servers, and assumes that they have no local
  // forced states.
  const reports = servers.flatMap(({ report }) => report ?? []);
  const localForcedTexts = reports.map(({ localForced = [] }) =>
    localForced
      .map(({ subject, state }) => `${subject} ${state}`)
      .sort()
      .join(),
  );
  const drainsDiffer =
    new Set(following === undefined ? localForcedTexts : [...localForcedTexts, ""]).size > 1;
  return hasDifferences || drainsDiffer || states.has("pending") ? "unsettled" : "sound";
}
