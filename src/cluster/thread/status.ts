// SPDX-License-Identifier: Apache-2.0
/** The status that a server sends to the others, and the summary of all of them for operators. */

import type { ClusterReport } from "../../runtime/threads/messages.ts";
import { type ListenAddress, listenText } from "../../state/config/listen.ts";
import { membersOf, termAt } from "../../state/raft/log.ts";
import { serverOf } from "../../state/raft/members.ts";
import type { Raft } from "../../state/raft/state.ts";
import type { NodeId } from "../../state/raft/types.ts";
import { type ClusterState, currentNumber, stagedRevision } from "../../state/revision/changes.ts";
import type { ClusterDocument, ClusterMember } from "../../state/revision/documents.ts";
import type { StageStatus } from "../../state/revision/rollout-progress.ts";
import {
  compareServers,
  type ServerReport,
  type Standing,
  type StoreStanding,
} from "../../state/revision/served.ts";
import type { VantageReport } from "../../steering/health/types.ts";
import { isRefusal } from "../fixed-texts.ts";
import type { FollowerLists } from "../publish/followers.ts";
import type { History } from "../raft/history.ts";
import type { ClusterServer } from "../raft/servers.ts";

/** The revisions that the control thread serves. */
export interface Served {
  /** The last one that was served whole; 0 for none. */
  readonly revision: number;
  readonly sinceMs: number;
  /** The faults of the one that was loaded last. */
  readonly reasons: readonly string[];
  /** The number of that one; earlier versions do not give it. */
  readonly loaded?: number;
  /** Not given by earlier versions. */
  readonly report?: ServerReport;
  /** Why it cannot save changes; "" or not given if it can. */
  readonly diskTrouble?: string;
  /** Not given by earlier versions. */
  readonly store?: StoreStanding;
}

export type ServedReport = Extract<ClusterReport, { readonly kind: "loaded" | "serving" }>;

export function servedAfter(served: Served, update: ServedReport): Served {
  if (update.kind === "serving") return { ...served, report: update.report };
  const { revision, inForce, reasons } = update;
  const next = { ...served, reasons, loaded: revision };
  const isNew = inForce && reasons.length === 0 && revision !== served.revision;
  return isNew ? { ...next, revision, sinceMs: Date.now() } : next;
}

/** For operators. `latest`: the number of the latest revision. */
export function standingOf(served: Served, latest: number): Standing & Pick<Served, "reasons"> {
  const { loaded = latest, report, store, diskTrouble = "" } = served;
  // Those of an earlier revision would be taken for a refusal of the one that corrects it.
  const reasons = loaded < latest ? [] : served.reasons;
  const standing =
    diskTrouble === ""
      ? { reasons, refused: reasons.length === 0 ? 0 : loaded }
      : { reasons: [diskTrouble, ...reasons], refused: latest };
  return { ...standing, ...(report && { report }), ...(store && { store }) };
}

/** Marks the servers that serve something else than the others. */
export function withDifferences(cluster: ClusterDocument): ClusterDocument {
  const { members, subscribers } = cluster;
  const differencesOf = compareServers(members, subscribers ?? []);
  const mark = <T extends Standing & Pick<Served, "revision" | "reasons">>(one: T): T => {
    const marked = { ...one, differs: differencesOf(one) };
    // It keeps a revision of an earlier cluster, whose number may by chance be that of the latest one.
    const isAhead = one.revision > cluster.revision && one.reasons.length > 0;
    const isOther =
      one.revision === cluster.revision && marked.differs.length > 0 && one.reasons.some(isRefusal);
    return isAhead || isOther ? { ...marked, refused: one.revision } : marked;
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
  /** It has a log: it belongs to a cluster. */
  readonly isMember: boolean;
  /** Its view of endpoints; null before its first report. */
  readonly vantage: DatedVantage | null;
  /** Its status of the revision that is rolled out in stages; null or not given without one. */
  readonly stage?: StageStatus | null;
  /** Not given by earlier versions. */
  readonly history?: History;
  /** The servers that operators have added and removed; not given by earlier versions. */
  readonly servers?: ClusterState["servers"];
  /** See ../raft/shut-out.ts; not given by earlier versions. */
  readonly shutOut?: readonly string[];
  /** Only with an etcd, where servers cannot ask each other. */
  readonly subscribers?: FollowerLists | null;
  /** Only with an etcd: its port for followers, where servers without keys get signed zones. */
  readonly listen?: ListenAddress | null;
  /** Only with an etcd; not given by earlier versions. */
  readonly answersSurveys?: true;
}

export interface ClusterView {
  readonly name: string;
  /** Of the cluster, as far as this server knows. */
  readonly servers: readonly ClusterServer[];
  readonly raft: Raft;
  readonly state: Pick<
    ClusterState,
    "index" | "snapshot" | "revisions" | "servers" | "recoveredTerm"
  >;
  readonly own: ServerStatus;
  /** Of others that can be reached, by name. */
  readonly statuses: ReadonlyMap<string, ServerStatus>;
  /** Those with the history of another cluster; they are not among `statuses`. */
  readonly foreign: readonly string[];
  /** How many of those are of the cluster that this one was recovered from. */
  readonly outdated?: number;
  /** A server of the cluster that was recovered from this one; "" or not given if there is none. */
  readonly successor?: string;
  /** Why this server cannot save changes; "" if it can. */
  readonly diskTrouble?: string;
  /** Why this server takes no calls; "" if it does. */
  readonly portTrouble?: string;
  /** The own log may lack what this server has confirmed. */
  readonly isSuspect: boolean;
  /** Since when each other one can be reached, or cannot. */
  readonly since: ReadonlyMap<string, number>;
  /** The problem with the certificates of servers that cannot be reached. */
  readonly troubles: ReadonlyMap<string, string>;
  /** Servers that do not take this one for one of theirs. */
  readonly refusedBy: ReadonlySet<string>;
  readonly startedAtMs: number;
}

export function clusterDocument(view: ClusterView): ClusterDocument {
  const { name, servers, raft, state } = view;
  const members = servers.map((server) => raftMember(view, server));
  const leader = raft.leader === "" ? "" : serverOf(raft.leader);
  // It takes changes when the first entry of its own is committed.
  const isReady = leader !== "" && termAt(raft.log, raft.commit) === raft.term;
  const trouble =
    isReady && !isOutsider(view) && !view.diskTrouble && !view.portTrouble ? "" : troubleOf(view);
  const revision = latestNumber(state, view.statuses);
  const rollout = rolloutOf(state);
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
    ...(shutOut.length > 0 && { shutOut }),
    ...(view.portTrouble ? { lacksPort: true } : {}),
  };
}

/** Of the latest revision. A server that cannot take it knows of it from the others. */
export function latestNumber(
  state: Pick<ClusterState, "revisions">,
  statuses: ReadonlyMap<string, Served>,
): number {
  return Math.max(currentNumber(state), ...[...statuses.values()].map(({ revision }) => revision));
}

/** A rollout waits for a server with a full disk as little as for one that cannot be reached. */
export function ableToSave<T extends Served>(
  statuses: ReadonlyMap<string, T>,
): ReadonlyMap<string, T> {
  return new Map([...statuses].filter(([, { diskTrouble }]) => !diskTrouble));
}

export function diskText(name: string, diskTrouble: string): string {
  return `${name} accepts no changes, because ${diskTrouble}. Make them on another server`;
}

export function rolloutOf(state: Pick<ClusterState, "revisions">): ClusterDocument["rollout"] {
  const staged = stagedRevision(state);
  return staged && { revision: staged.number, percent: staged.rollout.percent };
}

function raftMember(
  { name, raft, own, state, statuses, foreign, since, startedAtMs }: ClusterView,
  server: ClusterServer,
): ClusterMember {
  const status = server.name === name ? own : (statuses.get(server.name) ?? null);
  const sinceMs = server.name === name ? startedAtMs : (since.get(server.name) ?? startedAtMs);
  const about = { name: server.name, address: listenText(server.address) };
  const isVoter = status !== null && membersOf(raft.log).voters.includes(status.id);
  const role = raft.leader === status?.id ? "leader" : isVoter ? "follower" : "learner";
  const member = memberOf(about, role, status, sinceMs, currentNumber(state));
  if (!foreign.includes(server.name)) return member;
  return {
    ...member,
    reasons: [`its state folder belongs to another cluster than that of ${name}`],
  };
}

/** `status` null: it cannot be reached. */
export function memberOf(
  about: Pick<ClusterMember, "name" | "address">,
  role: ClusterMember["role"],
  status: Served | null,
  sinceMs: number | null,
  latest: number,
): ClusterMember {
  const since = sinceMs === null ? null : iso(sinceMs);
  if (status === null) {
    const nothing = { revision: 0, revisionSince: null, reasons: [] };
    return { ...about, since, role: "unreachable", ...nothing };
  }
  const { revision } = status;
  const revisionSince = revision === 0 ? null : iso(status.sinceMs);
  return { ...about, since, role, revision, revisionSince, ...standingOf(status, latest) };
}

/** Describes the service while nothing can be changed. */
export function staysText(state: Pick<ClusterState, "revisions">): string {
  const revision = currentNumber(state);
  return revision === 0 ? "" : `; revision ${revision} stays in use`;
}

/** Most servers have another history than this one, or the cluster was recovered without it. */
export function isOutsider({ foreign, servers, outdated = 0, successor }: ClusterView): boolean {
  return Boolean(successor) || (foreign.length - outdated) * 2 > servers.length;
}

/** Why this server cannot take part until an operator has decided which data counts; "" if it can. */
export function historyTrouble(view: ClusterView): string {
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
  // The entries of a new log would be taken for those that the state has already.
  const all = [[name, own] as const, ...statuses];
  const isNew = all.length === servers.length && all.every(([, one]) => !one.isMember);
  const old = all.filter(([, one]) => isNew && one.history?.hasState).map(([of]) => of);
  if (old.length === 0) return "";
  return `no server has a Raft log, but there are revisions of an earlier cluster on ${old.sort().join(", ")}. \`azimuth fleet recover\` on the server with the latest revision continues that cluster`;
}

/** Why there is no leader, and what that means. */
export function troubleOf(view: ClusterView): string {
  if (view.portTrouble) return view.portTrouble;
  const ofHistory = historyTrouble(view);
  if (ofHistory !== "") return ofHistory;
  const { name, servers, raft, refusedBy, statuses, state, troubles } = view;
  const stays = staysText(state);
  if (view.diskTrouble) return diskText(name, view.diskTrouble);
  if (refusedBy.size > 0 || !servers.some((one) => one.name === name)) {
    return `${name} is not a member of the cluster, or was removed${stays}. To add it, use \`azimuth join\`, or with your own certificates \`azimuth fleet add ${name}\` on a voter`;
  }
  const missing = servers
    .map((server) => server.name)
    .filter((other) => other !== name && !statuses.has(other));
  const list = missing
    .map((one) => (troubles.has(one) ? `${one} (${troubles.get(one)})` : one))
    .join(", ");
  if (membersOf(raft.log).voters.length === 0 && state.index > 0 && list !== "") {
    return `${name} has no Raft log, and does not reach ${list}${stays}. If the others are lost for good, run \`azimuth fleet recover\``;
  }
  if (membersOf(raft.log).voters.length === 0) {
    return `the cluster begins when all its servers can be reached; ${list === "" ? "waiting for their replies" : `${name} does not reach ${list}`}`;
  }
  return list === ""
    ? `a leader is being elected: try again in a moment${stays}`
    : `no change is possible, because no majority of the servers agrees on a leader: ${name} does not reach ${list}${stays}`;
}

const iso = (ms: number): string => new Date(ms).toISOString();
