// SPDX-License-Identifier: Apache-2.0
/**
 * Defines the status that each server of a cluster sends to the others, and a Raft server's view of
 * all of them. From these it builds the summary that `azimuth fleet` shows, and the messages that
 * explain why the cluster accepts no changes.
 */

import type { ClusterReport } from "../../runtime/threads/cluster-messages.ts";
import { type ListenAddress, listenText } from "../../state/config/listen.ts";
import { currentMembersOf, termAt } from "../../state/raft/log.ts";
import { serverOf } from "../../state/raft/members.ts";
import type { Raft } from "../../state/raft/state.ts";
import type { NodeId } from "../../state/raft/types.ts";
import {
  type ClusterState,
  currentRevisionNumber,
  stagedRevision,
} from "../../state/revision/changes.ts";
import type { ClusterDocument, ClusterMember } from "../../state/revision/documents.ts";
import type { StageStatus } from "../../state/revision/rollout-progress.ts";
import {
  compareServers,
  type ServerReport,
  type ServerSyncStatus,
  type StoreSyncStatus,
} from "../../state/revision/served.ts";
import type { VantageReport } from "../../steering/health/types.ts";
import { describeSplit, mergeOtherVersions, type OtherVersion } from "../protocol.ts";
import type { FollowerLists } from "../publish/followers.ts";
import type { History } from "../raft/history.ts";
import type { ClusterServer } from "../raft/servers.ts";

/** Which revision of the configuration a server serves. */
export interface Served {
  /** The last revision that was served completely; 0 for none. */
  readonly revision: number;
  /** Since when that revision is served. UNIX time in milliseconds. */
  readonly sinceMs: number;
  /** The faults of the revision that was loaded last. */
  readonly reasons: readonly string[];
  /** The number of the revision that was loaded last; absent before the first. */
  readonly loaded?: number;
  /** Digests and warnings about what the server serves; absent before its first report. */
  readonly report?: ServerReport;
  /** Why the server cannot save changes; "" or absent if it can. */
  readonly diskTrouble?: string;
  /** The version and digest of its changes made at run time. */
  readonly store?: StoreSyncStatus;
}

export type ServedReport = Extract<ClusterReport, { readonly kind: "loaded" | "serving" }>;

export function applyServedReport(served: Served, update: ServedReport): Served {
  if (update.kind === "serving") return { ...served, report: update.report };

  const { revision, inForce, reasons } = update;
  const next = { ...served, reasons, loaded: revision };
  const isNew = inForce && reasons.length === 0 && revision !== served.revision;
  return isNew ? { ...next, revision, sinceMs: Date.now() } : next;
}

/** Describes a server's state for operators. `latest` is the number of the latest revision. */
export function describeServed(
  served: Served,
  latest: number,
): ServerSyncStatus & Pick<Served, "reasons"> {
  const { loaded = latest, report, store, diskTrouble = "" } = served;
  // The faults of an earlier revision are hidden, or they would look like a refusal of the one that
  // corrects them.
  const reasons = loaded < latest ? [] : served.reasons;
  // `refused` is the number of the revision that it could not load or save; 0 for none.
  const refusal =
    diskTrouble === ""
      ? { reasons, refused: reasons.length === 0 ? 0 : loaded }
      : { reasons: [diskTrouble, ...reasons], refused: latest };
  return { ...refusal, ...(report && { report }), ...(store && { store }) };
}

/** Marks the servers that serve different data than the others. */
export function withDifferences(cluster: ClusterDocument): ClusterDocument {
  const { members, subscribers } = cluster;
  const differencesOf = compareServers(members, subscribers ?? []);

  const mark = <T extends ServerSyncStatus & Pick<Served, "revision" | "reasons">>(
    server: T,
  ): T => {
    const marked = { ...server, differs: differencesOf(server) };
    // A server with faults keeps a revision of an earlier cluster if its number is above the latest
    // one. The numbers may also be equal by chance; then it serves other data, and reports a
    // refusal.
    const isAhead = server.revision > cluster.revision && server.reasons.length > 0;
    const refusesSameNumber =
      server.revision === cluster.revision &&
      marked.differs.length > 0 &&
      server.refusal !== undefined;
    return isAhead || refusesSameNumber ? { ...marked, refused: server.revision } : marked;
  };

  const marked = { ...cluster, members: members.map(mark) };
  return subscribers === undefined ? marked : { ...marked, subscribers: subscribers.map(mark) };
}

export interface DatedVantage extends VantageReport {
  /** By the clock of the server that reports. */
  readonly atMs: number;
}

export interface ServerStatus extends Served {
  readonly id: NodeId;
  /** True if it has a Raft log, and so belongs to a cluster. */
  readonly isMember: boolean;
  /** Its probe results for endpoints; null before its first report. */
  readonly vantage: DatedVantage | null;
  /** Its state of the staged revision; null or absent without a rollout. */
  readonly stage?: StageStatus | null;
  /** This and the next two are absent with etcd. */
  readonly history?: History;
  /** The servers that operators have added and removed. */
  readonly servers?: ClusterState["servers"];
  /** Servers that a recovery has shut out (../raft/shut-out.ts). */
  readonly shutOut?: readonly string[];
  /** The callers that it has refused for their protocol. */
  readonly otherVersions?: readonly OtherVersion[];
  /** Its followers. Only with etcd, where servers cannot ask each other. */
  readonly subscribers?: FollowerLists | null;
  /** Only with etcd: its port for followers, where servers without keys get signed zones. */
  readonly listen?: ListenAddress | null;
}

/** A Raft server's view of its cluster at one moment. */
export interface ClusterView {
  readonly name: string;
  /** The intended members, as far as this server knows. */
  readonly servers: readonly ClusterServer[];
  readonly raft: Raft;
  readonly state: Pick<
    ClusterState,
    "index" | "snapshot" | "revisions" | "servers" | "recoveredTerm"
  >;
  readonly own: ServerStatus;
  /** The status of each other reachable server, by name. */
  readonly statuses: ReadonlyMap<string, ServerStatus>;
  /** Reachable servers with the history of another cluster. They are not in `statuses`. */
  readonly foreign: readonly string[];
  /** How many of the foreign servers belong to the cluster that this one was recovered from. */
  readonly outdated?: number;
  /** A server of the cluster that was recovered from this one; "" or absent if there is none. */
  readonly successor?: string;
  /** Why this server cannot save changes; "" if it can. */
  readonly diskTrouble?: string;
  /** Why this server cannot accept connections; "" if it can. */
  readonly portTrouble?: string;
  /** True if this server's log may lack entries that it has acknowledged. */
  readonly isSuspect: boolean;
  /** When each other server last became reachable or unreachable. */
  readonly since: ReadonlyMap<string, number>;
  /** The problem with the certificates of servers that cannot be reached. */
  readonly troubles: ReadonlyMap<string, string>;
  /** Servers that do not recognise this one as a member. */
  readonly refusedBy: ReadonlySet<string>;
  readonly startedAtMs: number;
}

export function clusterDocument(view: ClusterView): ClusterDocument {
  const { name, servers, raft, state } = view;
  const members = servers.map((server) => describeRaftMember(view, server));
  const leader = raft.leader === "" ? "" : serverOf(raft.leader);

  // A leader accepts changes once an entry of its own term is committed.
  const isReady = leader !== "" && termAt(raft.log, raft.commit) === raft.term;
  const acceptsChanges = isReady && !isOutsider(view) && !view.diskTrouble && !view.portTrouble;
  const trouble = acceptsChanges ? "" : describeClusterTrouble(view);

  const revision = findLatestRevisionNumber(state, view.statuses);
  const rollout = summariseRollout(state);
  const refused = [view.own, ...view.statuses.values()].flatMap((status) => status.shutOut ?? []);
  const shutOut = [...new Set(refused)].filter((caller) => !view.statuses.has(caller)).sort();

  return {
    name,
    leader,
    term: raft.term,
    revision,
    trouble,
    members,
    rollout,
    otherVersions: listOtherVersions(view),
    ...(shutOut.length > 0 && { shutOut }),
    ...(view.portTrouble ? { lacksPort: true } : {}),
  };
}

function listOtherVersions({ name, own, statuses }: ClusterView): OtherVersion[] {
  const refused = [own, ...statuses.values()].flatMap(({ otherVersions = [] }) => otherVersions);
  return mergeOtherVersions(refused, (other) => other === name || statuses.has(other));
}

/**
 * The number of the latest revision. A server that cannot apply it learns of it from the others.
 */
export function findLatestRevisionNumber(
  state: Pick<ClusterState, "revisions">,
  statuses: ReadonlyMap<string, Served>,
): number {
  return Math.max(
    currentRevisionNumber(state),
    ...[...statuses.values()].map(({ revision }) => revision),
  );
}

/**
 * Drops the servers that cannot save changes. A rollout does not wait for them, just as for
 * unreachable ones.
 */
export function keepServersThatSave<T extends Served>(
  statuses: ReadonlyMap<string, T>,
): ReadonlyMap<string, T> {
  return new Map([...statuses].filter(([, { diskTrouble }]) => !diskTrouble));
}

export function describeDiskRefusal(name: string, diskTrouble: string): string {
  return `${name} accepts no changes, because ${diskTrouble}. Make them on another server`;
}

export function summariseRollout(
  state: Pick<ClusterState, "revisions">,
): ClusterDocument["rollout"] {
  const staged = stagedRevision(state);
  return staged && { revision: staged.number, percent: staged.rollout.percent };
}

function describeRaftMember(
  { name, raft, own, state, statuses, foreign, since, startedAtMs }: ClusterView,
  server: ClusterServer,
): ClusterMember {
  const status = server.name === name ? own : (statuses.get(server.name) ?? null);
  const sinceMs = server.name === name ? startedAtMs : (since.get(server.name) ?? startedAtMs);
  const identity = { name: server.name, address: listenText(server.address) };

  const isVoter = status !== null && currentMembersOf(raft.log).voters.includes(status.id);
  // "follower" is Raft's word here: a voter that does not lead.
  const membership = isVoter ? "follower" : "learner";
  const role = raft.leader === status?.id ? "leader" : membership;
  const member = describeMember(identity, role, status, sinceMs, currentRevisionNumber(state));
  if (!foreign.includes(server.name)) return member;

  return {
    ...member,
    reasons: [`its state folder belongs to another cluster than that of ${name}`],
  };
}

/** Describes one server for operators. A null `status` means that it cannot be reached. */
export function describeMember(
  identity: Pick<ClusterMember, "name" | "address">,
  role: ClusterMember["role"],
  status: Served | null,
  sinceMs: number | null,
  latest: number,
): ClusterMember {
  const since = sinceMs === null ? null : iso(sinceMs);
  if (status === null) {
    const nothing = { revision: 0, revisionSince: null, reasons: [] };
    return { ...identity, since, role: "unreachable", ...nothing };
  }

  const { revision } = status;
  const revisionSince = revision === 0 ? null : iso(status.sinceMs);
  return { ...identity, since, role, revision, revisionSince, ...describeServed(status, latest) };
}

export function describeRevisionInUse(state: Pick<ClusterState, "revisions">): string {
  const revision = currentRevisionNumber(state);
  return revision === 0 ? "" : `; revision ${revision} stays in use`;
}

/**
 * True if most servers have another history than this one, or the cluster was recovered without it.
 * Servers left over from before this cluster's own recovery (`outdated`) do not count.
 */
export function isOutsider({ foreign, servers, outdated = 0, successor }: ClusterView): boolean {
  return Boolean(successor) || (foreign.length - outdated) * 2 > servers.length;
}

/**
 * Why this server cannot take part until an operator has decided which data is valid; "" if it can.
 */
export function describeHistoryTrouble(view: ClusterView): string {
  const { name, own, statuses, foreign, servers, raft } = view;
  if (view.successor) {
    return `the cluster was recovered without ${name}, and continues with ${view.successor}. To join it, stop ${name}, move the folder \`cluster\` out of its state folder, and use \`azimuth join\`. If you use your own certificates, start ${name} instead of joining, and run \`azimuth fleet add ${name}\` on a voter of that cluster`;
  }
  if (isOutsider(view)) {
    return `the state folder of ${name} belongs to another cluster than that of ${foreign.toSorted().join(", ")}. To join them, stop ${name}, move the folder \`cluster\` out of its state folder, and start it again`;
  }
  if (view.isSuspect && raft.leader === "" && statuses.size + 1 < servers.length) {
    return `the Raft log of ${name} was copied or truncated, and may lack changes that it has confirmed. It votes only when it reaches all servers or a leader: start the others. If they are gone for good, remove cluster/log/origin in its state folder`;
  }

  if (own.isMember) return "";

  // No new cluster starts over saved revisions, because its entries would be mistaken for those
  // that the state already contains.
  const all = [[name, own] as const, ...statuses];
  const haveNoLogs = all.length === servers.length && all.every(([, status]) => !status.isMember);
  const withRevisions = all
    .filter(([, status]) => haveNoLogs && status.history?.hasState)
    .map(([server]) => server);
  if (withRevisions.length === 0) return "";
  return `no server has a Raft log, but there are revisions of an earlier cluster on ${withRevisions.sort().join(", ")}. \`azimuth fleet recover\` on the server with the latest revision continues that cluster`;
}

export function describeClusterTrouble(view: ClusterView): string {
  if (view.portTrouble) return view.portTrouble;
  const historyProblem = describeHistoryTrouble(view);
  if (historyProblem !== "") return historyProblem;

  const { name, servers, raft, refusedBy, statuses, state, troubles } = view;
  const stays = describeRevisionInUse(state);
  if (view.diskTrouble) return describeDiskRefusal(name, view.diskTrouble);
  if (refusedBy.size > 0 || !servers.some((server) => server.name === name)) {
    return `${name} is not a member of the cluster, or was removed${stays}. To add it, use \`azimuth join\`, or with your own certificates \`azimuth fleet add ${name}\` on a voter`;
  }

  const otherVoters = listOtherVersions(view).filter((other) =>
    servers.some((server) => server.name === other.name),
  );
  const lacksMajority = 2 * (statuses.size + 1) <= servers.length;
  if (lacksMajority && otherVoters.length > 0) return `${describeSplit(otherVoters)}${stays}`;

  const missing = servers
    .map((server) => server.name)
    .filter((other) => other !== name && !statuses.has(other));
  const list = missing
    .map((other) => (troubles.has(other) ? `${other} (${troubles.get(other)})` : other))
    .join(", ");

  // Without voters there is no log. With a saved state the log was lost; without one, the cluster
  // has not begun.
  if (currentMembersOf(raft.log).voters.length === 0 && state.index > 0 && list !== "") {
    return `${name} has no Raft log, and does not reach ${list}${stays}. If the others are lost for good, run \`azimuth fleet recover\``;
  }
  if (currentMembersOf(raft.log).voters.length === 0) {
    return `the cluster begins when all its servers can be reached; ${list === "" ? "waiting for their replies" : `${name} does not reach ${list}`}`;
  }

  return list === ""
    ? `a leader is being elected: try again in a moment${stays}`
    : `no change is possible, because no majority of the servers agrees on a leader: ${name} does not reach ${list}${stays}`;
}

const iso = (ms: number): string => new Date(ms).toISOString();
