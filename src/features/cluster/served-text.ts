// SPDX-License-Identifier: Apache-2.0
/** What the servers of a cluster serve, as text for people. */
import { refusesAsOlder } from "../../cluster/fixed-texts.ts";
import type { ClusterDocument } from "../../state/revision/documents.ts";
import { progressOf } from "../../state/revision/progress.ts";
import {
  type ComparedPart,
  describeSerials,
  FEW_COPIES,
  hasFewCopies,
  type Standing,
} from "../../state/revision/served.ts";

/** Servers that are named in one line, and lines of one kind; JSON has all. */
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

/** One line for each part in which some servers differ. */
export function differenceLines({
  members,
  subscribers: followers = [],
}: ClusterDocument): readonly string[] {
  return Object.entries(PARTS).flatMap(([part, text]) => {
    const odd = [...members, ...followers].filter(({ differs }) =>
      differs?.some((one) => one === part),
    );
    if (odd.length === 0) return [];
    return `${namesText(odd)} ${odd.length === 1 ? "differs" : "differ"} from the others: ${text}`;
  });
}

/** Forced states that count on single servers. */
export function localForcedLines({
  name,
  members,
  subscribers: followers = [],
  following,
}: ClusterDocument): readonly string[] {
  const servers = [...members, { name, report: following?.report }, ...followers];
  const lines = servers.flatMap((one) => {
    const states = (one.report?.localForced ?? []).map(
      ({ subject, state }) => `${subject} ${state}`,
    );
    return states.length === 0
      ? []
      : `${one.name} has forced states of its own: ${firstOf(states).join(", ")}`;
  });
  return firstOf(lines);
}

/** What needs attention without being wrong yet. */
export function warningLines(cluster: ClusterDocument): readonly string[] {
  const { name, members, subscribers: followers = [], following } = cluster;
  const servers = [...members, ...followers];
  const warnings = [...servers, { name, report: following?.report }].flatMap((one) =>
    (one.report?.warnings ?? []).map((text) => `${one.name}: ${text}`),
  );
  const copying = servers
    .filter(({ store }) => store?.isShared === false)
    .map((one) => `${one.name}: waits for a copy of the store, and accepts no changes until then`);
  return [
    ...firstOf([...warnings, ...copying]),
    ...commonWarningLines(cluster),
    ...absenceLines(cluster),
  ];
}

/** The warnings that concern no single server. */
export function commonWarningLines({
  name,
  members,
  subscribers = [],
}: ClusterDocument): readonly string[] {
  const servers = [...members, ...subscribers];
  const own = members.find((one) => one.name === name)?.report;
  const version = own?.digest?.version;
  const others = servers.filter(
    ({ revision, report }) =>
      revision > 0 && (report === undefined || (report.digest?.version ?? version) !== version),
  );
  const isMixed = version !== undefined && others.length > 0;
  const mixed = `These servers run another version than ${name}, so their data is not compared: ${namesText(others)}`;
  const reached = members.map((one) => (one.role === "unreachable" ? undefined : one));
  const hasEtcd = members.some(({ role }) => role === "member");
  return [
    ...(!hasEtcd && hasFewCopies(reached) ? [FEW_COPIES] : []),
    ...(isMixed ? [mixed] : []),
    ...unsignedLines(servers),
    ...(own?.serialDifferences ?? []).map(
      (one) => `The serials of secondary zone ${one.zone} differ: ${describeSerials(one)}`,
    ),
  ];
}

/** Earlier versions do not say how they sign. */
function unsignedLines(
  servers: readonly (Standing & { name: string; revision: number })[],
): string[] {
  if (!servers.some(({ report }) => report?.signedUntil !== undefined)) return [];
  const earlier = servers.filter(({ revision, report }) => revision > 0 && !report?.signing);
  if (earlier.length === 0) return [];
  return [
    `Until these servers are upgraded, they serve signed zones without signatures, and changes of DNSSEC keys wait: ${namesText(earlier)}`,
  ];
}

/** Where a revision is in force: the servers of the cluster by name, and a count of the others. */
export function inForceLines(
  { members, subscribers: followers = [] }: ClusterDocument,
  revision: number,
): readonly string[] {
  const there = members.filter((one) => progressOf(one, revision) === "serves");
  const count = followers.filter(
    (one) => progressOf(one, revision) === "serves" && !one.reasons.some(refusesAsOlder),
  ).length;
  const names = there.map(({ name }) => name).join(", ");
  const all = `${followers.length} connected servers that follow the cluster`;
  return [
    ...(names === "" ? [] : [`It is in force on ${names}.`]),
    ...(followers.length === 0 ? [] : [`It is in force on ${count} of ${all}.`]),
  ];
}

/** Where a revision is not in force, and why. */
export function obstacleLines(cluster: ClusterDocument, revision: number): readonly string[] {
  const linesOf = (one: Parameters<typeof progressOf>[0] & { readonly name: string }): string[] => {
    const progress = progressOf(one, revision);
    if (progress === "serves" && !one.reasons.some(refusesAsOlder)) return [];
    if (progress === "unreachable") return [`${one.name}: cannot be reached, and gets it later`];
    const late = progress === "pending" ? ["does not serve it yet"] : [];
    return [`${one.name}: ${[...late, ...one.reasons].join("; ")}`];
  };
  const { members, subscribers: followers = [] } = cluster;
  return [
    ...members.flatMap(linesOf),
    ...firstOf(followers.flatMap(linesOf)),
    ...absenceLines(cluster),
  ];
}

function absenceLines({
  absentSubscribers = [],
  shutOut = [],
}: ClusterDocument): readonly string[] {
  const refused = shutOut.map(
    (name) =>
      `${name}: is shut out, because the cluster was recovered without it. It answers with old data: stop it, or let it join again`,
  );
  const absent = absentSubscribers.map(({ name, follows, revision, seenAt, reasons }) => {
    if (reasons !== undefined)
      return `${name}: ${reasons.join("; ")} (last seen at ${seenAt.slice(0, 19)}Z)`;

    const last =
      follows === ""
        ? "it has not connected since the recovery"
        : `it had revision ${revision} from ${follows}`;
    return `${name}: cannot be reached, and gets changes later (${last} at ${seenAt.slice(0, 19)}Z)`;
  });
  return firstOf([...refused, ...absent]);
}

function namesText(servers: readonly { readonly name: string }[]): string {
  return firstOf(servers.map(({ name }) => name)).join(", ");
}

function firstOf(texts: readonly string[]): readonly string[] {
  const rest = texts.length - NAMED_MAX;
  return rest > 0 ? [...texts.slice(0, NAMED_MAX), `and ${rest} more`] : texts;
}
