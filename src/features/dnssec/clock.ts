// SPDX-License-Identifier: Apache-2.0
/**
 * The time by which zones are signed. Signatures made by a wrong clock are bogus everywhere, so the wall
 * clock is compared with the uptime, with the last run and with the cluster.
 *
 * Invariants
 *   C1  While they differ by more than an hour, the time goes on from the last one that was trusted.
 *   C2  Time that passes while the server is stopped or the machine sleeps is no jump. Nor is a step
 *       soon after a boot, when the clock is first set.
 *   C3  The doubt may be wrong, as after the pause of a virtual machine, or when a wrong clock is corrected.
 *       So signatures are made to hold by the other time too (orders.ts).
 *   C4  A restart does not end a doubt. A boot does, unless the clock is behind the last run.
 */

/** Seconds. Signatures begin two hours early, so less does no harm. */
export const JUMP_SECS = 3600;
/** C2. Seconds of uptime. */
const BOOT_SECS = 600;
/** A server of a cluster waits so long for the time of the others, after a long stop. Seconds. */
const CLUSTER_WAIT_SECS = 30;

export interface Doubt {
  readonly witness: "uptime" | "last run" | "cluster";
  /** What the wall clock is ahead of the witness; negative if it is behind. */
  readonly offsetSecs: number;
}

/** What the next run needs. */
export interface SavedClock {
  /** The time, at `uptimeSecs` of the boot `boot`. */
  readonly timeSecs: number;
  readonly uptimeSecs: number;
  readonly boot: string;
  readonly hasJumped: boolean;
}

export interface ClockSources {
  /** UNIX time. */
  readonly wallSecs: () => number;
  /** It goes on while the machine sleeps. */
  readonly uptimeSecs: () => number;
  /** Differs for each boot; empty if the system has none. */
  readonly boot: string;
  readonly saved: SavedClock | null;
  readonly hasCluster: boolean;
}

export interface SigningClock {
  nowSecs(): number;
  /** If not, keys make no steps. */
  isTrusted(): boolean;
  doubt(): Doubt | null;
  /** C3: how much later, and how much earlier, it may be. */
  aheadSecs(): number;
  behindSecs(): number;
  /** What the clock of the cluster is ahead of the wall clock. */
  setCluster(offsetSecs: number): void;
  /** The wall clock is right. */
  confirm(): void;
  toSave(): SavedClock;
}

/** Times are kept as the UNIX time of the boot that they imply. */
interface State {
  time: number;
  /** If false, `time` may follow a step of the wall clock. */
  isSettled: boolean;
  /** It cannot be earlier than this. */
  floor: number;
  /** Null while the cluster agrees. */
  cluster: number | null;
  /** The uptime until which the first report of the cluster is awaited. */
  awaitsCluster: number;
  doubt: Doubt | null;
  isTrusted: boolean;
}

/** The uptime is read from a file, so not for each zone. Seconds. */
const FRESH_SECS = 0.2;

export function createSigningClock(sources: ClockSources): SigningClock {
  const s = firstState(sources);
  let [wall, uptime] = [Number.NaN, 0];
  const poll = (isForced = false): State => {
    const now = sources.wallSecs();
    if (!isForced && Math.abs(now - wall) < FRESH_SECS) return s;
    [wall, uptime] = [now, sources.uptimeSecs()];
    compare(s, wall - uptime, uptime);
    return s;
  };
  return {
    nowSecs: () => Math.floor(poll().time === wall - uptime ? sources.wallSecs() : s.time + uptime),
    isTrusted: () => poll().isTrusted,
    doubt: () => poll().doubt,
    aheadSecs: () =>
      poll().doubt === null ? 0 : Math.max(s.time, wall - uptime, s.cluster ?? 0) - s.time,
    behindSecs: () =>
      poll().doubt === null || uptime < s.awaitsCluster
        ? 0
        : Math.max(0, s.time - (s.cluster ?? wall - uptime)),
    setCluster(offsetSecs) {
      const own = sources.wallSecs() - sources.uptimeSecs();
      s.cluster = Math.abs(offsetSecs) > JUMP_SECS ? own + offsetSecs : null;
      s.awaitsCluster = 0;
      poll(true);
    },
    confirm() {
      const time = sources.wallSecs() - sources.uptimeSecs();
      Object.assign(s, { time, floor: time, cluster: null, awaitsCluster: 0 });
      poll(true);
    },
    toSave() {
      const hasJumped = poll().doubt?.witness === "uptime";
      return { timeSecs: s.time + uptime, uptimeSecs: uptime, boot: sources.boot, hasJumped };
    },
  };
}

function firstState({ saved, boot, hasCluster, uptimeSecs }: ClockSources): State {
  const uptime = uptimeSecs();
  // C4
  const isSettled = saved?.hasJumped === true && boot !== "" && saved.boot === boot;
  const floor =
    saved === null ? -Infinity : saved.timeSecs - (isSettled ? saved.uptimeSecs : uptime);
  const awaitsCluster = hasCluster ? uptime + CLUSTER_WAIT_SECS : 0;
  return {
    time: floor,
    isSettled,
    floor,
    cluster: null,
    awaitsCluster,
    doubt: null,
    isTrusted: false,
  };
}

function compare(s: State, wall: number, uptime: number): void {
  const doubt = (witness: Doubt["witness"], other: number): void => {
    s.doubt = { witness, offsetSecs: Math.round(wall - other) };
  };
  s.doubt = null;
  s.isTrusted = false;
  if (s.isSettled && Math.abs(wall - s.time) > JUMP_SECS) doubt("uptime", s.time);
  else if (wall < s.floor - JUMP_SECS) doubt("last run", s.floor);
  else if (s.cluster !== null && Math.abs(wall - s.cluster) > JUMP_SECS) {
    // Of two servers either may be wrong. The earlier time can be made safe for both (C3).
    s.time = Math.max(s.floor, Math.min(wall, s.cluster));
    s.isSettled = false;
    doubt("cluster", s.cluster);
  } else if (uptime >= s.awaitsCluster || s.floor === -Infinity || wall <= s.floor + JUMP_SECS) {
    s.time = wall;
    s.isTrusted = true;
    s.isSettled = uptime > BOOT_SECS;
    // Until the cluster has agreed, it may still say that this clock is ahead.
    if (s.isSettled && uptime >= s.awaitsCluster) s.floor = wall;
  }
}
