// SPDX-License-Identifier: Apache-2.0
/**
 * Combines the probe results of several servers into one status for each target. A track is the
 * status of a target with its history. `Vantages` has the reports of the other servers, and a
 * report has one letter, a vote, for each target. A quorum is more than half of all servers voting
 * up or down; the status that it decides is the "common" one. A "place" is a group of regions for
 * which certain servers, its speakers, may decide otherwise.
 *
 * Each server probes independently and sends the others a list of targets that are up or down. It
 * abstains for those that it cannot judge, as when its own network fails (abstain.ts). For example,
 * with five servers of which one abstains, three votes for down take a target out, and two do not.
 *
 * Invariants
 *   G1  A target is down if more than half of the servers that can judge it report it as down. So a
 *       network problem between one server and an endpoint moves no clients.
 *   G2  Without a quorum the last common status stays: an isolated server knows too little to
 *       return an endpoint to service. It still takes out what its own probes find down, and
 *       returns it when they find it up. The exception is a failure that the others have overruled
 *       before: that takes nothing out when they fall silent.
 *   G3  Only reports about a known list of targets count, because targets are identified by their
 *       number in it (recent-lists.ts).
 *       Until the others have read a new configuration, the last common status stays where their votes
 *       may decide.
 *   G4  Regions with servers of their own may differ from the common status (speakers.ts). A server
 *       with reports from half of the others or fewer keeps the regional statuses that it had.
 *   G5  A target whose verdict comes from a file or a command is unknown if more than half of the
 *       servers have no such verdict. A verdict that is pushed by API is the same on all servers,
 *       and needs no votes.
 */

import { getOrCompute } from "../../base/common/remembered.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { isPushed } from "./outside.ts";
import { NOT_LISTED } from "./recent-lists.ts";
import {
  computePlaceStatuses,
  listSpeakers,
  type PlaceStatuses,
  type Speakers,
} from "./speakers.ts";
import type { Track } from "./track.ts";
import { TrackChanges } from "./track-changes.ts";
import type { TargetList, VantageReport, Vantages } from "./types.ts";

/** The status of a target that the servers have agreed on. */
export interface AgreedTrack {
  /** This server's own track, which is one of the votes. */
  readonly own: Track;
  /** The track that steering uses: the own one with the agreed status. */
  readonly track: Track;
  /** The last status that enough servers agreed on; null if they never did. */
  readonly common: "up" | "down" | null;
  /** The places whose status differs. Absent if none does. */
  readonly places?: PlaceStatuses;
}

/** Sorts the keys, and computes a digest (FNV-1a) by which servers recognize the same list. */
export function listTargets(keys: Iterable<string>): TargetList {
  const sorted = [...keys].sort();
  // The offset basis of FNV-1a; 0x01000193 below is its prime.
  let hash = 0x811c9dc5;
  for (const key of sorted) {
    for (let i = 0; i <= key.length; i += 1) {
      // A zero separates the keys.
      hash = Math.imul(hash ^ (i < key.length ? key.charCodeAt(i) : 0), 0x01000193);
    }
  }

  return { keys: sorted, digest: `${sorted.length}-${(hash >>> 0).toString(16)}` };
}

const lists = new WeakMap<object, TargetList>();
/**
 * The last list is reused, because each change of the configuration makes a new map, usually with
 * the same keys.
 */
let latestList = listTargets([]);

/** Like `listTargets`, cached for an immutable map of targets. */
export function findTargetList(targets: ReadonlyMap<string, unknown>): TargetList {
  return getOrCompute(lists, targets, () => {
    const { keys } = latestList;
    const isSame = keys.length === targets.size && keys.every((key) => targets.has(key));
    if (!isSame) latestList = listTargets(targets.keys());
    return latestList;
  });
}

/** This server's votes, to be sent to the others. */
export function buildVantageReport(
  { keys, digest }: TargetList,
  tracks: ReadonlyMap<string, Track>,
): VantageReport {
  return { digest, statuses: keys.map((key) => voteOf(tracks.get(key))).join("") };
}

/** `u` is up, `d` down, `n` no verdict, and `-` an abstention. */
function voteOf(track: Track | undefined): "u" | "d" | "n" | "-" {
  if (track?.noVerdict && !track.abstained) return "n";
  if (track === undefined || track.status === "unknown" || track.abstained) return "-";
  return track.status === "up" ? "u" : "d";
}

/** The servers of each place; null if this server has reports from too few others (G4). */
export function findActiveSpeakers(
  { digest }: TargetList,
  vantages: Vantages,
): readonly Speakers[] | null {
  const reports = vantages.reports.filter((report) => report.digest === digest);
  return isCutOff({ ...vantages, reports }) ? null : listSpeakers(vantages);
}

/** Whether the servers with reports, including this one, are no majority of the cluster. */
export function isCutOff({ servers, reports }: Vantages): boolean {
  return (reports.length + 1) * 2 <= servers;
}

type Tracks = ReadonlyMap<string, Track>;
type Agreed = ReadonlyMap<string, AgreedTrack>;

/**
 * By result of `agreeOnTracks`: the object that has counted it, and can update it. A copy of a
 * result, as in another thread, has none, so all its targets are counted once.
 */
const agreements = new WeakMap<Agreed, Agreement>();

/**
 * Counts the votes, and returns the agreed tracks of all targets. A result that is passed as
 * `before` may be updated in place.
 */
export function agreeOnTracks(
  list: TargetList,
  tracks: Tracks,
  vantages: Vantages,
  before: Agreed,
  now: number,
): Agreed {
  const known = agreements.get(before);
  const agreement = known?.list === list ? known : new Agreement(list);
  agreement.update(tracks, vantages, before, now);
  agreements.set(agreement.agreed, agreement);
  return agreement.agreed;
}

/** The `track` of each target. */
export function listAgreedTracks(agreed: Agreed): Tracks {
  return (
    agreements.get(agreed)?.tracks ??
    new Map(agreed.entries().map(([key, { track }]) => [key, track]))
  );
}

/** Counts the votes only for targets with a new outcome or a new vote. */
class Agreement {
  readonly list: TargetList;
  readonly agreed = new Map<string, AgreedTrack>();
  readonly tracks = new Map<string, Track>();
  /** By key: the number of the target in the list. */
  readonly #numbers: ReadonlyMap<string, number>;
  /** Finds the own tracks that have changed since the last count. */
  readonly #ownChanges = new TrackChanges();
  #vantages: Vantages | null = null;
  /**
   * A result depends on the previous one, so a target is judged again until its result stays the
   * same.
   */
  #unsettled: number[] = [];

  constructor(list: TargetList) {
    this.list = list;
    this.#numbers = new Map(list.keys.map((key, i) => [key, i]));
  }

  update(tracks: Tracks, vantages: Vantages, before: Agreed, now: number): void {
    const judge = createTargetJudge(this.list, vantages, now);
    const due = this.#listDueTargets(tracks, vantages);
    this.#vantages = vantages;
    this.#unsettled = [];

    for (const i of due) {
      const key = this.list.keys[i]!;
      const [own, last] = [tracks.get(key), before.get(key)];
      if (own === undefined) {
        this.agreed.delete(key);
        this.tracks.delete(key);
        continue;
      }

      const next = judge(i, own, last);
      this.agreed.set(key, next);
      this.tracks.set(key, next.track);
      if (next !== last) this.#unsettled.push(i);
    }
  }

  /**
   * The numbers of the targets to count again: all at first or if the voters have changed;
   * otherwise the unsettled ones, and those with a changed vote.
   */
  #listDueTargets(tracks: Tracks, vantages: Vantages): Iterable<number> {
    const { keys } = this.list;
    // The keys of the changed own tracks; null if they are not known.
    const changed = this.#ownChanges.take(tracks, Object.is);
    // Compares the reports without their fields `statuses` and `latencies`.
    const hasSameVoters = sameValue(this.#vantages, vantages, "statuses", "latencies");
    if (changed === null || !hasSameVoters) return keys.keys();

    const due = new Set([
      ...this.#unsettled,
      ...changed.flatMap((key) => this.#numbers.get(key) ?? []),
    ]);
    for (const [server, { statuses }] of vantages.reports.entries()) {
      const old = this.#vantages!.reports[server]!.statuses;
      if (old === statuses) continue;

      for (let i = 0; i < keys.length; i += 1) if (old[i] !== statuses[i]) due.add(i);
    }
    return due;
  }
}

/**
 * Returns a function that counts the votes on target `i` of the list. That returns `last` itself if
 * nothing has changed.
 */
function createTargetJudge(list: TargetList, vantages: Vantages, now: number) {
  const { servers, reports, name = "this server" } = vantages;
  const names = [name, ...reports.map((report, i) => report.name ?? `server ${i + 2}`)];
  const speakers = findActiveSpeakers(list, vantages);

  return (i: number, own: Track, last: AgreedTrack | undefined): AgreedTrack => {
    // A pushed verdict needs no votes (G5).
    if (isPushed(list.keys[i]!)) {
      const isUnchanged = last?.own === own && last.track === own && !last.places;
      return isUnchanged ? last : { own, track: own, common: null };
    }

    const votes = [voteOf(own), ...listOtherVotes(reports, list, i)];
    if (countVotes(votes, "n") * 2 > servers) return withoutVerdict(own, last, now);

    const up = countVotes(votes, "u");
    const down = countVotes(votes, "d");
    const hasQuorum = (up + down) * 2 > servers;
    const lastCommon = last?.common ?? null;
    const common = hasQuorum
      ? findMajority(up, down, countVotes(votes, undefined), lastCommon)
      : lastCommon;

    // Without a quorum, this server still takes out what it finds down itself, unless the others
    // had overruled it (G2).
    const isDownWithoutQuorum =
      own.status === "down" && !own.abstained && !hasQuorum && !isOverruled(last);
    // "Down" by the rule above; else the last status of a quorum; else, if there never was one,
    // this server's own.
    const status = isDownWithoutQuorum ? "down" : (common ?? own.status);

    // The places with another status. A server that is cut off (`speakers` is null) keeps those
    // that it had (G4).
    let places: PlaceStatuses | undefined;
    if (!isDownWithoutQuorum && status !== "unknown") {
      places =
        speakers === null
          ? last?.places
          : computePlaceStatuses(speakers, votes, names, status, last?.places);
    }

    const isSame = last?.own === own && last.track.status === status && last.common === common;
    if (isSame && sameValue(last.places, places)) return last;

    const reason = `${down} of ${up + down} servers see it down`;
    const track = buildAgreedTrack(own, last, status, places, reason, now);
    return { own, common, track, ...(places && { places }) };
  };
}

/**
 * `undefined` is a vote that is still awaited, because that server has another list of targets
 * (G3).
 */
type Vote = string | undefined;

/** The votes of the other servers on target `i` of the list. */
function listOtherVotes(reports: Vantages["reports"], list: TargetList, i: number): Vote[] {
  return reports.map(({ digest, statuses }) =>
    digest === list.digest && statuses[i] !== NOT_LISTED ? statuses[i] : undefined,
  );
}

function countVotes(votes: readonly Vote[], wanted: Vote): number {
  let count = 0;
  for (const vote of votes) if (vote === wanted) count += 1;
  return count;
}

/**
 * The status that the majority reports. The last common one stays while awaited votes could change
 * it.
 */
function findMajority(
  up: number,
  down: number,
  awaited: number,
  lastCommon: AgreedTrack["common"],
): "up" | "down" {
  const majority = down > up ? "down" : "up";
  // Undecided if the awaited votes could all go to the other side and turn the result. A tie counts
  // as up.
  const isUndecided = down > up ? down <= up + awaited : up < down + awaited;
  return isUndecided ? (lastCommon ?? majority) : majority;
}

/** The result if more than half of the servers have no verdict (G5). */
function withoutVerdict(own: Track, last: AgreedTrack | undefined, now: number): AgreedTrack {
  if (last?.own === own && last.track.noVerdict) return last;
  const track = buildAgreedTrack(
    own,
    last,
    "unknown",
    undefined,
    "most servers have no verdict",
    now,
  );
  return { own, common: null, track: { ...track, noVerdict: true } };
}

/** Whether this server had found the target down, and the others kept it in service. */
function isOverruled(last: AgreedTrack | undefined): boolean {
  // `fallen`: the own track went down, and has not been up since.
  return last?.own.fallen === true && isUpAnywhere(last.track.status, last.places);
}

function isUpAnywhere(status: Track["status"], places: PlaceStatuses | undefined): boolean {
  return status === "up" || Object.values(places ?? {}).some((place) => place.status === "up");
}

/**
 * The own track with the agreed status, and with the times at which that status changed and
 * recovered.
 */
function buildAgreedTrack(
  own: Track,
  before: AgreedTrack | undefined,
  status: Track["status"],
  places: PlaceStatuses | undefined,
  reason: string,
  now: number,
): Track {
  const last = before?.track;
  const hasChanged = last !== undefined && last.status !== status;
  const since = hasChanged ? now : (last?.since ?? own.since);

  // The state before this count. At the first count, an own track that is unknown or provisional
  // stands for it, because that was restored from before the start
  // (src/steering/planning/earlier.ts).
  const previous = last ?? (own.status === "unknown" || own.provisional ? own : undefined);
  // Down, or unknown since it was last down (`fallen`).
  const wasDownInCommon =
    previous?.status === "down" || (previous?.status === "unknown" && previous.fallen);
  // A target that stayed up for one region has not been down.
  const wasDown = wasDownInCommon && !isUpAnywhere(previous.status, before?.places);
  const hasRecovered = wasDown && isUpAnywhere(status, places);

  // The end of a failure that only this server saw is no recovery, and moves no clients.
  const recoveredBefore = last === undefined ? own.recoveredAt : last.recoveredAt;
  const recoveredAt = hasRecovered ? now : recoveredBefore;
  return {
    ...own,
    status,
    since,
    recoveredAt,
    reason: own.status === status ? own.reason : reason,
  };
}
