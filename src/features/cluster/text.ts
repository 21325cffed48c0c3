// SPDX-License-Identifier: Apache-2.0
/** Formats the output of `azimuth fleet`, `azimuth history` and `azimuth diff` for a terminal. */
import { findPartialRevision } from "../../base/common/partial-revision.ts";
import { describeSplit } from "../../cluster/protocol.ts";
import { type Cell, cell, paint, type Style, tableText } from "../../runtime/terminal/table.ts";
import type { ClusterDocument, ClusterMember, HistoryRow } from "../../state/revision/documents.ts";
import { formatFollowerStatus, formatFollowers, formatRevisionCell } from "./follow-text.ts";
import type { DiffLine } from "./line-diff.ts";
import {
  describeLocalForced,
  describeServerDifferences,
  listFleetWarnings,
} from "./served-text.ts";

const ROLE_STYLES: Readonly<Record<ClusterMember["role"], Style>> = {
  leader: "good",
  follower: "good",
  member: "good",
  learner: "warn",
  unreachable: "bad",
};

export function formatFleet(cluster: ClusterDocument, colour: boolean): string {
  const { members, revision, trouble, otherVersions = [] } = cluster;
  // In a cluster that uses etcd, the servers have no addresses of each other.
  const hasAddress = members.some(({ address }) => address !== "");
  // The columns for the store, which has the changes made at run time, appear only if it is used.
  const hasStore = members.some(({ store }) => (store?.version ?? 0) > 0);

  const rows = members.map((member): Cell[] => [
    cell(member.name, member.name === cluster.name ? "bold" : "plain"),
    ...(hasAddress ? [cell(member.address)] : []),
    cell(describeRole(member, cluster), ROLE_STYLES[member.role]),
    cell(member.since === null ? "" : formatIsoSeconds(member.since)),
    member.role === "unreachable" ? cell("") : formatRevisionCell(member, revision),
    /**
     * The second SINCE: when the server began to serve its revision. It is left empty for a
     * revision that is served in part.
     */
    cell(
      member.revisionSince === null || findPartialRevision(member)
        ? ""
        : formatIsoSeconds(member.revisionSince),
    ),
    ...(hasStore ? [cell(member.store?.version ?? ""), cell(member.store?.digest ?? "")] : []),
  ]);
  const columns = [
    { heading: "SERVER" },
    ...(hasAddress ? [{ heading: "ADDRESS" }] : []),
    { heading: "STATE" },
    { heading: "SINCE" },
    { heading: "REVISION", right: true } as const,
    { heading: "SINCE" },
    ...(hasStore ? [{ heading: "STORE", right: true } as const, { heading: "DIGEST" }] : []),
  ];

  const split = otherVersions.length === 0 ? "" : describeSplit(otherVersions);
  const notes = [
    ...(trouble === "" ? [] : [trouble]),
    ...(trouble.includes(split) ? [] : [split]),
    ...members.flatMap(({ name, reasons }) => reasons.map((reason) => `${name}: ${reason}`)),
    ...(cluster.following?.reasons ?? []),
    ...describeServerDifferences(cluster),
    ...describeLocalForced(cluster),
  ];
  const lines = [
    ...notes.map((note) => `${paint(note, "bad", colour)}\n`),
    ...listFleetWarnings(cluster).map((note) => `${paint(note, "warn", colour)}\n`),
  ].join("");

  // `following` is set if this server is a follower. It then shows its own status instead of the
  // members.
  const { following } = cluster;
  const table =
    following === undefined
      ? tableText(columns, rows, colour)
      : formatFollowerStatus(cluster.name, following, revision);
  return `${table}${lines}${describeRollout(cluster)}${formatFollowers(cluster, colour, formatIsoSeconds)}`;
}

function describeRole({ name, role }: ClusterMember, { otherVersions }: ClusterDocument): string {
  if (otherVersions?.some((other) => other.name === name)) return "other version";
  // Here a follower is a server that does not vote, unlike in Raft.
  return role === "follower" ? "voter" : role;
}

function describeRollout({ rollout, following }: ClusterDocument): string {
  if (rollout === null) return "";
  const { revision, percent } = rollout;
  const where = following ? " on a server of the cluster" : "";
  return `Revision ${revision} is in force for ${percent} % of the clients: see \`azimuth rollout\`${where}.\n`;
}

export function formatRevisionHistory(revisions: readonly HistoryRow[], colour: boolean): string {
  if (revisions.length === 0) return "There is no revision yet.\n";

  const hasRollouts = revisions.some(({ rollout }) => rollout !== undefined);
  const hasCommits = revisions.some(({ commit }) => commit !== undefined);
  const rows = revisions
    .toReversed()
    .map(({ number, atMs, author, reason, commit = "", rollout }): Cell[] => [
      cell(number, "bold"),
      cell(formatIsoSeconds(new Date(atMs).toISOString())),
      cell(author),
      cell(reason),
      ...(hasCommits ? [cell(commit)] : []),
      ...(hasRollouts ? [formatRolloutCell(rollout)] : []),
    ]);
  const columns = [
    { heading: "REVISION", right: true } as const,
    { heading: "TIME" },
    { heading: "AUTHOR" },
    { heading: "REASON" },
    ...(hasCommits ? [{ heading: "COMMIT" }] : []),
    ...(hasRollouts ? [{ heading: "ROLLOUT" }] : []),
  ];
  return tableText(columns, rows, colour);
}

function formatRolloutCell(rollout: HistoryRow["rollout"]): Cell {
  if (rollout === undefined) return cell("");
  const { percent, why } = rollout;
  if (percent > 0) return cell(`${percent} % of clients`, percent === 100 ? "good" : "warn");
  return cell(`withdrawn${why === "" ? "" : `: ${why}`}`, "bad");
}

const SIGN_STYLES: Readonly<Record<DiffLine["sign"], Style>> = {
  " ": "plain",
  "-": "bad",
  "+": "good",
  "@": "dim",
};

export function formatFileDiff(path: string, lines: readonly DiffLine[], colour: boolean): string {
  const shown = lines.map(
    ({ sign, text }) => `${paint(`${sign}${text}`, SIGN_STYLES[sign], colour)}\n`,
  );
  return `${paint(path, "bold", colour)}\n${shown.join("")}`;
}

/** Formats an ISO time to the second: `2026-12-20 09:10:11Z`. */
export function formatIsoSeconds(iso: string): string {
  return `${iso.slice(0, 19).replace("T", " ")}Z`;
}
