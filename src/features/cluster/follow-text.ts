// SPDX-License-Identifier: Apache-2.0
/** Servers that follow a cluster, as text for people. */
import { partialRevision } from "../../base/common/partial-revision.ts";
import { type Cell, cell, tableText } from "../../runtime/terminal/table.ts";
import type { ClusterDocument } from "../../state/revision/documents.ts";
import type { FollowerDocument, FollowingDocument } from "../../state/revision/followers.ts";
import { progressOf } from "../../state/revision/progress.ts";

/** Rows that are shown; JSON has all. */
const SHOWN_MAX = 40;

export function revisionCell(server: Parameters<typeof partialRevision>[0], latest: number): Cell {
  const partial = partialRevision(server);
  if (partial !== null) return cell(`${partial}, in part`, "warn");
  return cell(server.revision, server.revision === latest ? "plain" : "warn");
}

/** Those that lack something first; "" without any. */
export function followersText(
  { subscribers: followers = [], revision }: ClusterDocument,
  colour: boolean,
  timeText: (iso: string) => string,
): string {
  if (followers.length === 0) return "";
  const isWell = (one: FollowerDocument): boolean =>
    one.revision === revision && one.reasons.length === 0 && (one.differs ?? []).length === 0;
  const sorted = followers.toSorted((a, b) => Number(isWell(a)) - Number(isWell(b)));
  const hasStore = followers.some(({ store }) => (store?.version ?? 0) > 0);
  const rows = sorted
    .slice(0, SHOWN_MAX)
    .map((one): Cell[] => [
      cell(one.name),
      cell(one.follows),
      revisionCell(one, revision),
      cell(timeText(one.since)),
      cell(one.generation),
      ...(hasStore ? [cell(one.store?.version ?? ""), cell(one.store?.digest ?? "")] : []),
      cell(one.reasons.join("; "), "bad"),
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
  const count = followers.filter((one) => progressOf(one, revision) === "serves").length;
  const more = rest > 0 ? `and ${rest} more; --json lists all\n` : "";
  const all = `${followers.length} servers that follow the cluster`;
  const partial = followers.filter((one) => partialRevision(one) === revision).length;
  const inPart = partial === 0 ? "" : `, and ${partial} in part`;
  const sum = `${count} of ${all} have revision ${revision}${inPart}.\n`;
  return `\n${tableText(columns, rows, colour)}${more}${sum}`;
}

/** Of a server that follows a cluster itself. */
export function followingText(
  name: string,
  { server, generation, ageSecs, doubted, refused, inForce }: FollowingDocument,
  revision: number,
): string {
  const whom = server === null ? "cannot reach any server to follow" : `follows ${server}`;
  const health =
    ageSecs === null
      ? "It has no health data yet."
      : `The health data is ${ageSecs} s old (generation ${generation}).`;
  const doubts =
    doubted === 0
      ? ""
      : `It has not confirmed ${doubted} failures that the cluster reports, and probes these endpoints itself.\n`;
  const refusals = refused === 0 ? "" : `It has refused ${refused} messages since its start.\n`;
  const has = (inForce ?? revision) === revision ? "has" : "does not serve all of";
  return `${name} ${whom}, and ${has} revision ${revision}.\n${health}\n${doubts}${refusals}`;
}
