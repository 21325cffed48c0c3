// SPDX-License-Identifier: Apache-2.0
/**
 * Formats followers for `azimuth fleet`. A follower is a server that gets revisions and health from
 * a cluster, but does not vote in it.
 */
import { findPartialRevision } from "../../base/common/partial-revision.ts";
import { type Cell, cell, tableText } from "../../runtime/terminal/table.ts";
import type { ClusterDocument } from "../../state/revision/documents.ts";
import type { FollowerDocument, FollowingDocument } from "../../state/revision/followers.ts";
import { assessRevisionProgress } from "../../state/revision/progress.ts";

/** The most rows that are shown. JSON output has all. */
const SHOWN_MAX = 40;

/** A server that has loaded a revision but refuses some of it is shown as "7, in part". */
export function formatRevisionCell(
  server: Parameters<typeof findPartialRevision>[0],
  latest: number,
): Cell {
  const partial = findPartialRevision(server);
  if (partial !== null) return cell(`${partial}, in part`, "warn");
  return cell(server.revision, server.revision === latest ? "plain" : "warn");
}

/**
 * Formats the table of connected followers, those with problems first. Returns "" if there are
 * none.
 */
export function formatFollowers(
  { subscribers: followers = [], revision }: ClusterDocument,
  colour: boolean,
  timeText: (iso: string) => string,
): string {
  if (followers.length === 0) return "";

  const isHealthy = (follower: FollowerDocument): boolean =>
    follower.revision === revision &&
    follower.reasons.length === 0 &&
    (follower.differs ?? []).length === 0;
  const sorted = followers.toSorted((a, b) => Number(isHealthy(a)) - Number(isHealthy(b)));
  // The columns for the store, which has the changes made at run time, appear only if it is used.
  const hasStore = followers.some(({ store }) => (store?.version ?? 0) > 0);

  const rows = sorted.slice(0, SHOWN_MAX).map((follower): Cell[] => [
    cell(follower.name),
    cell(follower.follows),
    formatRevisionCell(follower, revision),
    cell(timeText(follower.since)),
    /** The generation shows which version of the cluster's health data the follower has. */
    cell(follower.generation),
    ...(hasStore ? [cell(follower.store?.version ?? ""), cell(follower.store?.digest ?? "")] : []),
    cell(follower.reasons.join("; "), "bad"),
  ]);
  const columns = [
    { heading: "SERVER" },
    { heading: "FOLLOWS" },
    { heading: "REVISION", right: true } as const,
    { heading: "SINCE" },
    { heading: "GENERATION" },
    ...(hasStore ? [{ heading: "STORE", right: true } as const, { heading: "DIGEST" }] : []),
    { heading: "" },
  ];

  const rest = followers.length - rows.length;
  const servingCount = followers.filter(
    (follower) => assessRevisionProgress(follower, revision) === "serves",
  ).length;
  const more = rest > 0 ? `and ${rest} more; --json lists all\n` : "";
  const all = `${followers.length} servers that follow the cluster`;
  const partial = followers.filter((follower) => findPartialRevision(follower) === revision).length;
  const inPart = partial === 0 ? "" : `, and ${partial} in part`;
  const summary = `${servingCount} of ${all} have revision ${revision}${inPart}.\n`;
  return `\n${tableText(columns, rows, colour)}${more}${summary}`;
}

/**
 * Formats the status of this server, if it is a follower itself. `revision` is the latest that it
 * has received, and `inForce` the one that it serves completely.
 */
export function formatFollowerStatus(
  name: string,
  { server, generation, ageSecs, doubted, refused, inForce }: FollowingDocument,
  revision: number,
): string {
  const connection = server === null ? "cannot reach any server to follow" : `follows ${server}`;
  const health =
    ageSecs === null
      ? "It has no health data yet."
      : `The health data is ${ageSecs} s old (generation ${generation}).`;

  const doubts =
    doubted === 0
      ? ""
      : `It has not confirmed ${doubted} failures that the cluster reports, and probes these endpoints itself.\n`;
  const refusals = refused === 0 ? "" : `It has refused ${refused} messages since its start.\n`;
  const has = inForce === revision ? "has" : "does not serve all of";
  return `${name} ${connection}, and ${has} revision ${revision}.\n${health}\n${doubts}${refusals}`;
}
