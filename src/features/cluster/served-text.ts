// SPDX-License-Identifier: Apache-2.0
/**
 * Formats the lines that `azimuth fleet` and `azimuth apply` print about the servers of a cluster:
 * where a revision is in force, which servers differ or are absent, and their warnings. In a
 * `ClusterDocument`, `name` is the server that was asked, and `subscribers` are the followers.
 * `following` is set only if that server is a follower itself, and has its own report.
 */
import type { ClusterDocument } from "../../state/revision/documents.ts";
import { assessRevisionProgress } from "../../state/revision/progress.ts";
import { type ComparedPart, describeSerials } from "../../state/revision/served.ts";

/** The most servers in one line, and the most lines of one kind. JSON output has all. */
const NAMED_MAX = 10;

const PARTS: Readonly<Record<ComparedPart, string>> = {
  zones: "other zone data (compare `azimuth zone dump`)",
  steering:
    "other pools, endpoints, policies or strategies (compare `azimuth rollout`, the clocks, and the files of strategies)",
  maps: "other maps (compare `azimuth database list`, and lists of latencies or resolvers)",
  drains: "other cluster-wide drains (compare `azimuth status`)",
  signals: "other health or latencies (compare `azimuth endpoints` and /api/v1/latencies)",
  store:
    "other changes in the store (remove store.db in the state folder, to have it copied again)",
};

export function describeServerDifferences({
  members,
  subscribers: followers = [],
}: ClusterDocument): readonly string[] {
  return Object.entries(PARTS).flatMap(([part, text]) => {
    const differing = [...members, ...followers].filter(({ differs }) =>
      differs?.some((differingPart) => differingPart === part),
    );
    if (differing.length === 0) return [];
    return `${joinNames(differing)} ${differing.length === 1 ? "differs" : "differ"} from the others: ${text}`;
  });
}

export function describeLocalForced({
  name,
  members,
  subscribers: followers = [],
  following,
}: ClusterDocument): readonly string[] {
  // A follower is not among the members, so the server that was asked adds its own report. On a
  // member that entry is empty.
  const servers = [...members, { name, report: following?.report }, ...followers];
  const lines = servers.flatMap((server) => {
    const states = (server.report?.localForced ?? []).map(
      ({ subject, state }) => `${subject} ${state}`,
    );
    return states.length === 0
      ? []
      : `${server.name} has forced states of its own: ${shortenList(states).join(", ")}`;
  });
  return shortenList(lines);
}

/**
 * Lists the warnings of all servers and of the cluster. They need attention, but are not errors
 * yet.
 */
export function listFleetWarnings(cluster: ClusterDocument): readonly string[] {
  const { name, members, subscribers: followers = [], following } = cluster;
  const servers = [...members, ...followers];
  const warnings = [...servers, { name, report: following?.report }].flatMap((server) =>
    (server.report?.warnings ?? []).map((text) => `${server.name}: ${text}`),
  );
  // The servers whose store, which has the changes made at run time, is not yet known to be that of
  // the cluster.
  const copying = servers
    .filter(({ store }) => store?.isShared === false)
    .map(
      (server) =>
        `${server.name}: waits for a copy of the store, and accepts no changes until then`,
    );

  return [
    ...shortenList([...warnings, ...copying]),
    ...listClusterWideWarnings(cluster),
    ...describeAbsentServers(cluster),
  ];
}

export function listClusterWideWarnings({
  name,
  members,
  subscribers = [],
}: ClusterDocument): readonly string[] {
  const servers = [...members, ...subscribers];

  const ownReport = members.find((member) => member.name === name)?.report;
  const version = ownReport?.digest?.version;
  // Releases with the same protocol number may share a cluster.
  const otherVersions = servers.filter(
    ({ report }) => (report?.digest?.version ?? version) !== version,
  );
  const isMixed = version !== undefined && otherVersions.length > 0;
  const mixed = `These servers run another version than ${name}, so their data is not compared: ${joinNames(otherVersions)}`;

  return [
    ...(isMixed ? [mixed] : []),
    ...(ownReport?.serialDifferences ?? []).map(
      (difference) =>
        `The serials of secondary zone ${difference.zone} differ: ${describeSerials(difference)}`,
    ),
  ];
}

export function describeWhereInForce(
  { members, subscribers: followers = [] }: ClusterDocument,
  revision: number,
): readonly string[] {
  const serving = members.filter((member) => assessRevisionProgress(member, revision) === "serves");
  // A follower that refuses this cluster as older than its own state serves another cluster's
  // revision, whatever its number.
  const count = followers.filter(
    (follower) =>
      assessRevisionProgress(follower, revision) === "serves" && !follower.refusal?.isOlder,
  ).length;

  const names = serving.map(({ name }) => name).join(", ");
  const all = `${followers.length} connected servers that follow the cluster`;
  return [
    ...(names === "" ? [] : [`It is in force on ${names}.`]),
    ...(followers.length === 0 ? [] : [`It is in force on ${count} of ${all}.`]),
  ];
}

export function describeRevisionObstacles(
  cluster: ClusterDocument,
  revision: number,
): readonly string[] {
  const describeServer = (
    server: Parameters<typeof assessRevisionProgress>[0] & { readonly name: string },
  ): string[] => {
    const progress = assessRevisionProgress(server, revision);
    if (progress === "serves" && !server.refusal?.isOlder) return [];
    if (progress === "unreachable") return [`${server.name}: cannot be reached, and gets it later`];
    const late = progress === "pending" ? ["does not serve it yet"] : [];
    return [`${server.name}: ${[...late, ...server.reasons].join("; ")}`];
  };

  const { members, subscribers: followers = [] } = cluster;
  return [
    ...members.flatMap(describeServer),
    ...shortenList(followers.flatMap(describeServer)),
    ...describeAbsentServers(cluster),
  ];
}

function describeAbsentServers({
  absentSubscribers = [],
  shutOut = [],
}: ClusterDocument): readonly string[] {
  // A recovery makes a new cluster from a surviving server. `shutOut` lists the former members that
  // it was made without.
  const refused = shutOut.map(
    (name) =>
      `${name}: is shut out, because the cluster was recovered without it. It answers with old data: stop it, or let it join again`,
  );
  // `follows` is the server that the follower was last connected to; "" for none since a recovery.
  // `slice(0, 19)` cuts the milliseconds off an ISO time.
  const absent = absentSubscribers.map(({ name, follows, revision, seenAt, reasons }) => {
    if (reasons !== undefined)
      return `${name}: ${reasons.join("; ")} (last seen at ${seenAt.slice(0, 19)}Z)`;

    const last =
      follows === ""
        ? "it has not connected since the recovery"
        : `it had revision ${revision} from ${follows}`;
    return `${name}: cannot be reached, and gets changes later (${last} at ${seenAt.slice(0, 19)}Z)`;
  });
  return shortenList([...refused, ...absent]);
}

function joinNames(servers: readonly { readonly name: string }[]): string {
  return shortenList(servers.map(({ name }) => name)).join(", ");
}

function shortenList(texts: readonly string[]): readonly string[] {
  const rest = texts.length - NAMED_MAX;
  return rest > 0 ? [...texts.slice(0, NAMED_MAX), `and ${rest} more`] : texts;
}
