// SPDX-License-Identifier: Apache-2.0
/** Judges servers, revisions and rollouts for the view. */
import type {
  ClusterDocument,
  ClusterMember,
  RevisionDocument,
  RolloutDocument,
} from "../../../state/revision/documents.ts";
import type { ComparedPart } from "../../../state/revision/served.ts";
import type { Tone } from "../parts/words.ts";

/** A server of the cluster, or a follower. */
export interface Server extends Omit<ClusterMember, "role"> {
  /** In words. */
  readonly role: string;
  /** A follower that cannot know whether it lacks something. */
  readonly isCutOff?: boolean;
}

export interface Note {
  readonly tone: Tone;
  readonly text: string;
}

export interface Judged extends Server {
  readonly state: Note;
  readonly notes: readonly Note[];
}

/** After each change servers lag and differ for a moment. Milliseconds. */
export const LAG_MS = 30_000;
export const DIFFERENCE_MS = 5000;

/** A `follower` of Raft votes; the console keeps that word for servers that do not. */
const ROLES: Readonly<Record<ClusterMember["role"], string>> = {
  leader: "leader",
  follower: "member",
  member: "member",
  learner: "joining",
  unreachable: "member",
};

const PARTS: Readonly<Record<ComparedPart, string>> = {
  zones: "Its zone data differs from that of the other servers. Compare `azimuth zone dump`.",
  steering:
    "Its pools, endpoints, policies or strategies differ from those of the other servers. Compare the clocks and the strategy files.",
  maps: "Its maps differ from those of the other servers. Compare `azimuth database list`, and lists of latencies or resolvers.",
  drains:
    "Its cluster-wide drains differ from those of the other servers. Compare `azimuth status`.",
  signals:
    "Its health or latency data differs from that of the other servers. Compare `azimuth endpoints`.",
  store:
    "Its store differs from that of the other servers. Remove `store.db` in its state folder to have it copied again.",
};

export function membersOf({ members }: ClusterDocument): readonly Server[] {
  return members.map((one) => ({ ...one, role: ROLES[one.role] }));
}

export function followersOf(cluster: ClusterDocument): readonly Server[] {
  const { subscribers = [], absentSubscribers = [] } = cluster;
  const absent = absentSubscribers.map(({ name, follows, revision, seenAt }): Server => {
    const last = { revision, since: seenAt, revisionSince: null, reasons: [] };
    return { name, address: "", role: follows, progress: "unreachable", ...last };
  });
  const present = subscribers.map((one): Server => {
    return { ...one, address: "", role: one.follows, since: null, revisionSince: one.since };
  });
  return [...absent, ...present];
}

/** A follower, as it sees itself. */
export function selfOf({ name, revision, following, trouble }: ClusterDocument): Server {
  const { inForce = revision, reasons = [], report, server } = following!;
  const progress = reasons.length > 0 ? "refuses" : inForce < revision ? "pending" : "serves";
  const times = { since: null, revisionSince: null };
  const about = { name, address: "", role: server ?? "nobody", isCutOff: trouble !== "" };
  return { ...about, ...times, revision: inForce, reasons, report, progress };
}

/** When each lag and difference was first seen, in UNIX milliseconds. */
export type Sightings = ReadonlyMap<string, number>;

/** Those in trouble come first. */
export function judge(
  servers: readonly Server[],
  { revision, members }: ClusterDocument,
  before: Sightings,
  nowMs: number,
): { readonly rows: readonly Judged[]; readonly sightings: Sightings } {
  const sightings = new Map<string, number>();
  const seenAt = (key: string): number => sightings.set(key, before.get(key) ?? nowMs).get(key)!;
  const servedAt = members.flatMap((one) =>
    one.revision === revision && one.revisionSince !== null ? Date.parse(one.revisionSince) : [],
  );
  const rows = servers.map((one): Judged => {
    const isLate =
      one.progress === "pending" &&
      nowMs - Math.min(seenAt(`${one.name} ${revision}`), ...servedAt) >= LAG_MS;
    const differs = (one.differs ?? []).filter(
      (part) => nowMs - seenAt(`${one.name} ${part}`) >= DIFFERENCE_MS,
    );
    const judged = { ...one, differs };
    return { ...judged, state: stateOf(judged, revision, isLate), notes: notesOf(judged) };
  });
  return { rows: rows.sort((a, b) => RANKS[toneOf(a)] - RANKS[toneOf(b)]), sightings };
}

const RANKS: Readonly<Record<Tone, number>> = { bad: 0, warn: 1, good: 2, "": 2 };

export function toneOf({ state, notes }: Judged): Tone {
  const tones = [state, ...notes].map(({ tone }) => tone);
  return tones.includes("bad") ? "bad" : tones.includes("warn") ? "warn" : "";
}

function stateOf(
  { progress, differs, store, isCutOff }: Server,
  latest: number,
  isLate: boolean,
): Note {
  if (progress === "unreachable") return { tone: "bad", text: "unreachable" };
  if (progress === "refuses") return { tone: "bad", text: `refuses revision ${latest}` };
  if (isCutOff) return { tone: "bad", text: "receives no updates" };
  if (differs?.length) return { tone: "bad", text: "differs" };
  if (isLate) return { tone: "warn", text: "behind" };
  if (progress === "pending") return { tone: "", text: "catching up" };
  if (store?.isShared === false) return { tone: "warn", text: "copying" };
  return { tone: "good", text: "up to date" };
}

function notesOf({ reasons, differs = [], report, store }: Server): readonly Note[] {
  const { warnings = [], localForced = [], serials = [], cannotAddKeys } = report ?? {};
  const forced = localForced.map(({ subject, state }) => `${subject} ${state}`).join(", ");
  const ahead = serials.map(({ zone, serial }) => `${zone} ${serial}`).join(", ");
  const lesser = [
    ...warnings,
    forced && `Forced on this server only: ${forced}.`,
    ahead && `Keeps its own serials until those of the cluster are higher: ${ahead}.`,
    store?.isShared === false && "Waiting for a copy of the store; changes are refused until then.",
    cannotAddKeys && "Could not save a new DNSSEC key.",
  ];
  return [
    ...[...reasons, ...differs.map((part) => PARTS[part])].map((text) => note("bad", text)),
    ...lesser.flatMap((text) => (text ? note("warn", text) : [])),
  ];
}

const note = (tone: Tone, text: string): Note => ({ tone, text });

/** Operators know a shared file by its path in the revision, not by that of its copy in a state folder. */
export function withSharedPaths(text: string): string {
  return text.replace(/(?<!\S)\/\S*\/cluster\/(?:config|staged)\//g, "");
}

/** Of the latest revision; "" if no server of the cluster refuses it. */
export function refusalText({ members }: ClusterDocument): string {
  const names = members.filter(({ progress }) => progress === "refuses").map(({ name }) => name);
  return names.length === 0 ? "" : `Refused by ${names.join(", ")}, whole or in part`;
}

export const hasEtcd = ({ members }: ClusterDocument): boolean =>
  members.some(({ role }) => role === "member");

/** How many more servers may fail before changes stop; negative without a majority. Servers that join have no vote. */
export function spareServers({ members }: ClusterDocument): number {
  const voters = members.filter(({ role }) => role !== "learner");
  const reached = voters.filter(({ role }) => role !== "unreachable");
  return reached.length - (Math.floor(voters.length / 2) + 1);
}

export const isRunning = ({ percent }: { readonly percent: number }): boolean =>
  percent > 0 && percent < 100;

/** The last one that all clients get or got; 0 for none. */
export function inForceOf(revisions: readonly RevisionDocument[]): number {
  return revisions.findLast(({ rollout }) => (rollout?.percent ?? 100) === 100)?.number ?? 0;
}

/** Null for one that a later revision has replaced. */
export function revisionState({ number, rollout }: RevisionDocument, inForce: number): Note | null {
  if (number === inForce) return note("good", "in force");
  if (rollout === undefined || rollout.percent === 100) return null;
  return isRunning(rollout)
    ? note("warn", `${rollout.percent} % of clients`)
    : note("", "withdrawn");
}

export interface Stage {
  readonly percent: number;
  readonly state: "done" | "now" | "next";
  /** How much of its time has passed, as a part of 1. */
  readonly passed: number;
}

/** With a share that an operator has chosen, and with the end, even if the plan has neither. */
export function stagesOf({ stages, percent: now, next, stageSecs }: RolloutDocument): Stage[] {
  const passed = next === null ? 1 : 1 - next.inSecs / Math.max(1, stageSecs);
  return [...new Set([...stages, now, 100])]
    .sort((a, b) => a - b)
    .map((percent) => {
      if (percent > now) return { percent, state: "next", passed: 0 };
      if (percent < now || now === 100) return { percent, state: "done", passed: 1 };
      return { percent, state: "now", passed };
    });
}

export interface GuardRow {
  readonly server: string;
  readonly percent: number;
  /** Null if the server has measured nothing yet. */
  readonly guard: RolloutDocument["servers"][number]["guards"][number] | null;
}

/** Those that fail come first. */
export function guardsOf({ servers }: RolloutDocument): readonly GuardRow[] {
  const holds = ({ guard }: GuardRow): number => Number(guard?.holds ?? true);
  return servers
    .flatMap(({ name: server, percent, guards }) =>
      (guards.length === 0 ? [null] : guards).map((guard) => ({ server, percent, guard })),
    )
    .sort((a, b) => holds(a) - holds(b));
}

/** A message of the server as a sentence. Names of servers keep their case. */
export function sentence(text: string): string {
  const begun = text.replace(/^(?:a|no|the|this|revision|changes|cannot|somebody|all) /, (word) =>
    word.replace(/./, (first) => first.toUpperCase()),
  );
  return begun.endsWith(".") ? begun : `${begun}.`;
}
