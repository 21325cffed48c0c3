// SPDX-License-Identifier: Apache-2.0
/**
 * Derives what the view Cluster displays from the documents of the API: a state and notes for each
 * server, the revision in force, and the stages and guards of a rollout. A member is a server of
 * the cluster itself. A follower only copies the configuration, and the API calls it a
 * "subscriber". A server's `progress` is how far it is with the latest revision: "serves",
 * "pending", "refuses" or "unreachable".
 */
import type {
  ClusterDocument,
  ClusterMember,
  RevisionDocument,
  RolloutDocument,
} from "../../../state/revision/documents.ts";
import type { ComparedPart } from "../../../state/revision/served.ts";
import type { Tone } from "../parts/words.ts";

export interface Server extends Omit<ClusterMember, "role"> {
  /**
   * The text to display: the role of a member, or the name of the server that a follower follows.
   */
  readonly role: string;
  /** True for a follower that receives no updates, and so cannot know whether it is current. */
  readonly isCutOff?: boolean;
}

export interface Note {
  readonly tone: Tone;
  readonly text: string;
}

export interface AssessedServer extends Server {
  readonly state: Note;
  readonly notes: readonly Note[];
}

/**
 * After each change, servers lag and differ for a moment. That is reported only if it lasts this
 * long.
 */
export const LAG_MS = 30_000;
export const DIFFERENCE_MS = 5000;

/**
 * A `follower` in Raft's sense votes, so it is shown as "member". In the console, a follower has no
 * vote.
 */
const ROLES: Readonly<Record<ClusterMember["role"], string>> = {
  leader: "leader",
  follower: "member",
  member: "member",
  learner: "joining",
  unreachable: "member",
};

const ADVICE_BY_DIFFERING_PART: Readonly<Record<ComparedPart, string>> = {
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

export function listMemberServers({ members }: ClusterDocument): readonly Server[] {
  return members.map((member) => ({ ...member, role: ROLES[member.role] }));
}

/**
 * Lists the followers, the disconnected ones first. In a row, `since` is when an unreachable server
 * was last seen, and `revisionSince` when the server began to serve its revision.
 */
export function listFollowerServers(cluster: ClusterDocument): readonly Server[] {
  const { subscribers = [], absentSubscribers = [] } = cluster;
  const absent = absentSubscribers.map(({ name, follows, revision, seenAt }): Server => {
    const lastKnown = { revision, since: seenAt, revisionSince: null, reasons: [] };
    return { name, address: "", role: follows, progress: "unreachable", ...lastKnown };
  });
  const present = subscribers.map((subscriber): Server => {
    return {
      ...subscriber,
      address: "",
      role: subscriber.follows,
      since: null,
      revisionSince: subscriber.since,
    };
  });
  return [...absent, ...present];
}

/** On a follower: builds the row for that server itself. */
export function describeOwnFollower({
  name,
  revision,
  following,
  trouble,
}: ClusterDocument): Server {
  // `revision` is the latest one that the follower knows, and `inForce` the one that it serves.
  // `reasons` explain why it does not serve the latest.
  const { inForce, reasons, report, server } = following!;
  const progress = reasons.length > 0 ? "refuses" : inForce < revision ? "pending" : "serves";
  const times = { since: null, revisionSince: null };
  const about = { name, address: "", role: server ?? "nobody", isCutOff: trouble !== "" };
  return { ...about, ...times, revision: inForce, reasons, report, progress };
}

/** When each lag and difference was first seen, in UNIX milliseconds. */
export type Sightings = ReadonlyMap<string, number>;

/**
 * Gives each server its state and notes, and sorts those with problems first. The caller keeps the
 * returned `sightings` and passes them to the next call, so that brief lags and differences can be
 * ignored.
 */
export function assessServers(
  servers: readonly Server[],
  { revision, members }: ClusterDocument,
  previousSightings: Sightings,
  nowMs: number,
): { readonly rows: readonly AssessedServer[]; readonly sightings: Sightings } {
  const sightings = new Map<string, number>();
  // Returns when a lag or difference was first seen, and carries that time over to the new
  // sightings. One that has ended is not carried over, and so is forgotten.
  const noteFirstSeen = (key: string): number =>
    sightings.set(key, previousSightings.get(key) ?? nowMs).get(key)!;

  // A server's lag counts from when a member began to serve the revision, or from its first
  // sighting if that is earlier.
  const servedSinceMs = members.flatMap((member) =>
    member.revision === revision && member.revisionSince !== null
      ? Date.parse(member.revisionSince)
      : [],
  );

  const rows = servers.map((server): AssessedServer => {
    const isLate =
      server.progress === "pending" &&
      nowMs - Math.min(noteFirstSeen(`${server.name} ${revision}`), ...servedSinceMs) >= LAG_MS;
    const differs = (server.differs ?? []).filter(
      (part) => nowMs - noteFirstSeen(`${server.name} ${part}`) >= DIFFERENCE_MS,
    );
    const assessed = { ...server, differs };
    return {
      ...assessed,
      state: describeServerState(assessed, revision, isLate),
      notes: listServerNotes(assessed),
    };
  });

  return {
    rows: rows.sort((a, b) => RANKS[findServerTone(a)] - RANKS[findServerTone(b)]),
    sightings,
  };
}

const RANKS: Readonly<Record<Tone, number>> = { bad: 0, warn: 1, good: 2, "": 2 };

export function findServerTone({ state, notes }: AssessedServer): Tone {
  const tones = [state, ...notes].map(({ tone }) => tone);
  return tones.includes("bad") ? "bad" : tones.includes("warn") ? "warn" : "";
}

function describeServerState(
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
  // The server still waits for its copy of the cluster's store.
  if (store?.isShared === false) return { tone: "warn", text: "copying" };
  return { tone: "good", text: "up to date" };
}

function listServerNotes({ reasons, differs = [], report, store }: Server): readonly Note[] {
  const { warnings = [], localForced = [], serials = [], cannotAddKeys } = report ?? {};
  const forced = localForced.map(({ subject, state }) => `${subject} ${state}`).join(", ");
  const serialsAhead = serials.map(({ zone, serial }) => `${zone} ${serial}`).join(", ");
  const allWarnings = [
    ...warnings,
    forced && `Forced on this server only: ${forced}.`,
    serialsAhead && `Keeps its own serials until those of the cluster are higher: ${serialsAhead}.`,
    store?.isShared === false && "Waiting for a copy of the store; changes are refused until then.",
    cannotAddKeys && "Could not save a new DNSSEC key.",
  ];

  return [
    ...[...reasons, ...differs.map((part) => ADVICE_BY_DIFFERING_PART[part])].map((text) =>
      note("bad", text),
    ),
    ...allWarnings.flatMap((text) => (text ? note("warn", text) : [])),
  ];
}

const note = (tone: Tone, text: string): Note => ({ tone, text });

/**
 * Shortens the paths of shared files in a message. Operators know such a file by its path in the
 * revision, not by the path of its copy in a state folder.
 */
export function shortenSharedPaths(text: string): string {
  // Removes the start of an absolute path, up to and including `/cluster/config/` or
  // `/cluster/staged/`.
  return text.replace(/(?<!\S)\/\S*\/cluster\/(?:config|staged)\//g, "");
}

export function refusalText({ members }: ClusterDocument): string {
  const names = members.filter(({ progress }) => progress === "refuses").map(({ name }) => name);
  return names.length === 0 ? "" : `Refused by ${names.join(", ")}, whole or in part`;
}

/**
 * Whether the cluster agrees through etcd and not by Raft. Only then does the API use the role
 * "member".
 */
export const hasEtcd = ({ members }: ClusterDocument): boolean =>
  members.some(({ role }) => role === "member");

/**
 * Returns how many more servers may fail before changes stop; negative without a majority. Joining
 * servers have no vote.
 */
export function countSpareServers({ members }: ClusterDocument): number {
  const voters = members.filter(({ role }) => role !== "learner");
  const reached = voters.filter(({ role }) => role !== "unreachable");
  return reached.length - (Math.floor(voters.length / 2) + 1);
}

/** Whether a rollout is under way. At 0 % it was withdrawn, and at 100 % it is complete. */
export const isRunning = ({ percent }: { readonly percent: number }): boolean =>
  percent > 0 && percent < 100;

/**
 * Returns the number of the revision in force: the last one that reached all clients. 0 if there is
 * none.
 */
export function findRevisionInForce(revisions: readonly RevisionDocument[]): number {
  // A revision without a rollout went to all clients at once.
  return revisions.findLast(({ rollout }) => (rollout?.percent ?? 100) === 100)?.number ?? 0;
}

/** Returns the badge of a revision, or null for one that a later revision has replaced. */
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
  /** The fraction of its time that has passed. */
  readonly passed: number;
}

/**
 * Lists the stages of a rollout. It adds 100 % and the current percentage, which an operator may
 * have chosen, if the plan lacks them.
 */
export function listRolloutStages({
  stages,
  percent: currentPercent,
  next,
  stageSecs,
}: RolloutDocument): Stage[] {
  // The fraction of the current stage that has passed. `next` is null if no stage follows by
  // itself.
  const passed = next === null ? 1 : 1 - next.inSecs / Math.max(1, stageSecs);
  return [...new Set([...stages, currentPercent, 100])]
    .sort((a, b) => a - b)
    .map((percent) => {
      if (percent > currentPercent) return { percent, state: "next", passed: 0 };
      if (percent < currentPercent || currentPercent === 100)
        return { percent, state: "done", passed: 1 };
      return { percent, state: "now", passed };
    });
}

export interface GuardRow {
  readonly server: string;
  readonly percent: number;
  /** Null if the server has measured nothing yet. */
  readonly guard: RolloutDocument["servers"][number]["guards"][number] | null;
}

export function listGuardRows({ servers }: RolloutDocument): readonly GuardRow[] {
  const holds = ({ guard }: GuardRow): number => Number(guard?.holds ?? true);
  return servers
    .flatMap(({ name: server, percent, guards }) =>
      (guards.length === 0 ? [null] : guards).map((guard) => ({ server, percent, guard })),
    )
    .sort((a, b) => holds(a) - holds(b));
}

/**
 * Turns a message of the server into a sentence. Only known first words are capitalised, so that
 * server names keep their case.
 */
export function messageToSentence(text: string): string {
  const capitalised = text.replace(
    /^(?:a|no|the|this|revision|changes|cannot|somebody|all) /,
    (word) => word.replace(/./, (first) => first.toUpperCase()),
  );
  return capitalised.endsWith(".") ? capitalised : `${capitalised}.`;
}
