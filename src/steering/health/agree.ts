// SPDX-License-Identifier: Apache-2.0
/**
 * Combines the probe results of several servers into one status for each target.
 *
 * Each server probes independently and sends the others a list of targets that are up or down. It
 * abstains for those that it cannot judge, as when its own network fails (abstain.ts).
 *
 * Invariants
 *   G1  A target is down if more than half of the servers that can judge it report it as down. So a
 *       network problem between one server and an endpoint moves no clients.
 *   G2  If only half of the servers or fewer can judge a target, the last common status stays: an
 *       isolated server knows too little to return an endpoint to service. It still takes out what
 *       its own probes find down, and returns it when they find it up. A failure that the others have
 *       overruled before is no news, and takes nothing out when they fall silent.
 *   G3  Only reports about a known list of targets count, because targets are identified by their
 *       number in it (recent-lists.ts).
 *       Until the others have read a new configuration, the last common status stays where their votes
 *       may decide.
 *   G4  Regions with servers of their own may differ from the common status (speakers.ts). A server
 *       that hears half of the others or fewer keeps what it knew of them.
 *   G5  A target is unknown if more than half of the servers have no verdict about it. A pushed verdict needs
 *       no votes.
 */

import { getOrCompute } from "../../base/common/remembered.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { isPushed } from "./outside.ts";
import { NOT_LISTED } from "./recent-lists.ts";
import { listSpeakers, type PlaceStatuses, placeStatuses, type Speakers } from "./speakers.ts";
import type { Track } from "./track.ts";
import { TrackChanges } from "./track-changes.ts";
import type { TargetList, VantageReport, Vantages } from "./types.ts";

/** What all believe of a target. */
export interface AgreedTrack {
  /** The own belief, which is one of them. */
  readonly own: Track;
  readonly track: Track;
  /** The last status that enough servers agreed on; null if they never did. */
  readonly common: "up" | "down" | null;
  /** Places that believe otherwise; not given: none. */
  readonly places?: PlaceStatuses;
}

export function listTargets(keys: Iterable<string>): TargetList {
  const sorted = [...keys].sort();
  let hash = 0x811c9dc5;
  for (const key of sorted) {
    for (let i = 0; i <= key.length; i += 1) {
      // The end of a key counts as a letter of its own.
      hash = Math.imul(hash ^ (i < key.length ? key.charCodeAt(i) : 0), 0x01000193);
    }
  }
  return { keys: sorted, digest: `${sorted.length}-${(hash >>> 0).toString(16)}` };
}

const lists = new WeakMap<object, TargetList>();
/** Each change of the configuration makes a new map, mostly with the same keys. */
let latestList = listTargets([]);

/** The same for a map of targets that is a value: it is listed once. */
export function targetList(targets: ReadonlyMap<string, unknown>): TargetList {
  return getOrCompute(lists, targets, () => {
    const { keys } = latestList;
    const isSame = keys.length === targets.size && keys.every((key) => targets.has(key));
    if (!isSame) latestList = listTargets(targets.keys());
    return latestList;
  });
}

export function reportOf(
  { keys, digest }: TargetList,
  tracks: ReadonlyMap<string, Track>,
): VantageReport {
  return { digest, statuses: keys.map((key) => voteOf(tracks.get(key))).join("") };
}

function voteOf(track: Track | undefined): "u" | "d" | "n" | "-" {
  if (track?.noVerdict && !track.abstained) return "n";
  if (track === undefined || track.status === "unknown" || track.abstained) return "-";
  return track.status === "up" ? "u" : "d";
}

/** The servers of each place; null if this server has reports from too few others (G4). */
export function speakersOf({ digest }: TargetList, vantages: Vantages): readonly Speakers[] | null {
  const reports = vantages.reports.filter((one) => one.digest === digest);
  return isCutOff({ ...vantages, reports }) ? null : listSpeakers(vantages);
}

/** This server has reports from half of the others or fewer. */
export function isCutOff({ servers, reports }: Vantages): boolean {
  return (reports.length + 1) * 2 <= servers;
}

type Tracks = ReadonlyMap<string, Track>;
type Agreed = ReadonlyMap<string, AgreedTrack>;

/** By their results. A copy of a result, as in another thread, has none and is judged as a whole once. */
const agreements = new WeakMap<Agreed, Agreement>();

/** The tracks of all targets as the servers together see them. A result that is passed as `before` may be updated in place. */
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
  readonly #numbers: ReadonlyMap<string, number>;
  readonly #ownChanges = new TrackChanges();
  #vantages: Vantages | null = null;
  /** A result depends on the one before it, so a target is judged until two are the same. */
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

  #listDueTargets(tracks: Tracks, vantages: Vantages): Iterable<number> {
    const { keys } = this.list;
    const changed = this.#ownChanges.take(tracks, Object.is);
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

/** Gives what all believe of target `i` of the list: `last` itself, if that still holds. */
function createTargetJudge(list: TargetList, vantages: Vantages, now: number) {
  const { servers, reports, name = "this server" } = vantages;
  const names = [name, ...reports.map((one, i) => one.name ?? `server ${i + 2}`)];
  const speakers = speakersOf(list, vantages);

  return (i: number, own: Track, last: AgreedTrack | undefined): AgreedTrack => {
    // G5.
    if (isPushed(list.keys[i]!))
      return last?.own === own && last.track === own && !last.places
        ? last
        : { own, track: own, common: null };

    // G3.
    const others = reports.map((one) =>
      one.digest === list.digest && one.statuses[i] !== NOT_LISTED ? one.statuses[i] : undefined,
    );
    const awaited = others.filter((one) => one === undefined).length;
    const votes = [voteOf(own), ...others];
    const up = votes.filter((one) => one === "u").length;
    const down = votes.filter((one) => one === "d").length;
    if (votes.filter((one) => one === "n").length * 2 > servers) {
      return withoutVerdict(own, last, now);
    }

    const hasQuorum = (up + down) * 2 > servers;
    const most = down > up ? "down" : "up";
    const isOpen = down > up ? down <= up + awaited : up < down + awaited;
    const common = hasQuorum && !isOpen ? most : (last?.common ?? (hasQuorum ? most : null));

    // G2.
    const isOut = own.status === "down" && !own.abstained && !hasQuorum && !isOverruled(last);
    const status = isOut ? "down" : (common ?? own.status);
    const places =
      isOut || status === "unknown"
        ? undefined
        : speakers === null
          ? last?.places
          : placeStatuses(speakers, votes, names, status, last?.places);
    const isSame = last?.own === own && last.track.status === status && last.common === common;
    if (isSame && sameValue(last.places, places)) return last;

    const reason = `${down} of ${up + down} servers see it down`;
    const track = turned(own, last, status, places, reason, now);
    return { own, common, track, ...(places && { places }) };
  };
}

/** G5. */
function withoutVerdict(own: Track, last: AgreedTrack | undefined, now: number): AgreedTrack {
  if (last?.own === own && last.track.noVerdict) return last;
  const track = turned(own, last, "unknown", undefined, "most servers have no verdict", now);
  return { own, common: null, track: { ...track, noVerdict: true } };
}

/** This server has found it down, and others have kept it in service. */
function isOverruled(last: AgreedTrack | undefined): boolean {
  return last?.own.fallen === true && livesSomewhere(last.track.status, last.places);
}

/** Some clients can use it. */
function livesSomewhere(status: Track["status"], places: PlaceStatuses | undefined): boolean {
  return status === "up" || Object.values(places ?? {}).some((one) => one.status === "up");
}

function turned(
  own: Track,
  before: AgreedTrack | undefined,
  status: Track["status"],
  places: PlaceStatuses | undefined,
  reason: string,
  now: number,
): Track {
  const last = before?.track;
  const isTurned = last !== undefined && last.status !== status;
  const since = isTurned ? now : (last?.since ?? own.since);
  // Before the first look, what is remembered of the time before the start (src/steering/planning/earlier.ts).
  const from = last ?? (own.status === "unknown" || own.provisional ? own : undefined);
  const wasAway = from?.status === "down" || (from?.status === "unknown" && from.fallen);
  // Who was up for one region all the while has not been away.
  const wasDown = wasAway && !livesSomewhere(from.status, before?.places);
  const hasRecovered = wasDown && livesSomewhere(status, places);
  // What this server alone has seen moves no clients when it is over, either.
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
