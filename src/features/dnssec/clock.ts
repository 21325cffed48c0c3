// SPDX-License-Identifier: Apache-2.0
/**
 * Provides the time that DNSSEC signatures are made with. Signatures made by a wrong clock fail
 * validation everywhere, so the wall clock is checked against three witnesses: the uptime, the time
 * saved by the last run, and the cluster's clock. A disagreement with one of them is called a
 * doubt.
 *
 * Invariants
 *   C1  While the wall clock and a witness differ by more than an hour, the time continues from the
 *       last trusted one.
 *   C2  Time that passes while the server is stopped or the machine sleeps is no jump. Nor is a step
 *       soon after a boot, when the clock is first set.
 *   C3  A doubt may itself be wrong, as after the pause of a virtual machine, or when a wrong clock
 *       is corrected. So signatures are made valid for the other time too (orders.ts).
 *   C4  A restart does not end a doubt. A boot does, unless the clock is behind the last run.
 */

/**
 * The difference that causes a doubt. A smaller one does no harm, because signatures are valid from
 * two hours before they are made. Seconds.
 */
export const JUMP_SECS = 3600;
/** Up to this uptime the wall clock may be set without causing a doubt (C2). Seconds. */
const BOOT_SECS = 600;
/** After a long stop, a server of a cluster waits this long for the cluster's time. Seconds. */
const CLUSTER_WAIT_SECS = 30;

export interface Doubt {
  readonly witness: "uptime" | "last run" | "cluster";
  /** How far the wall clock is ahead of the witness; negative if it is behind. */
  readonly offsetSecs: number;
}

export interface SavedClock {
  /** The signing time when the boot `boot` had the uptime `uptimeSecs`. */
  readonly timeSecs: number;
  readonly uptimeSecs: number;
  readonly boot: string;
  /** The wall clock disagreed with the uptime. */
  readonly hasJumped: boolean;
}

export interface ClockSources {
  /** UNIX time. */
  readonly wallSecs: () => number;
  /** Keeps counting while the machine sleeps. */
  readonly uptimeSecs: () => number;
  /** Differs for each boot; empty if the system has none. */
  readonly boot: string;
  readonly saved: SavedClock | null;
  readonly hasCluster: boolean;
}

export interface SigningClock {
  nowSecs(): number;
  /** Keys advance in their rollovers only while the time is trusted. */
  isTrusted(): boolean;
  doubt(): Doubt | null;
  /**
   * During a doubt, how much later and how much earlier than `nowSecs` the true time may be (C3).
   */
  aheadSecs(): number;
  /** The counterpart of `aheadSecs`. Both are 0 without a doubt. */
  behindSecs(): number;
  /** After a long stop, how far the wall clock is ahead of `nowSecs` until the cluster confirms it; else 0. */
  unconfirmedSecs(): number;
  /** Sets how far the cluster's clock is ahead of the wall clock. */
  setCluster(offsetSecs: number): void;
  /** Declares the wall clock right, which ends any doubt. */
  confirm(): void;
  toSave(): SavedClock;
}

/**
 * Each clock is kept as the boot time that it implies: its UNIX time minus the uptime. That value
 * stays constant unless the clock jumps. Example: a wall clock of 1000 at the uptime 100 gives 900,
 * and so does 1060 at 160. If the clock is then set to 9000, it gives 8840. All values are seconds.
 */
interface State {
  /** The boot time by which zones are signed. */
  time: number;
  /**
   * If true, a large step of the wall clock is a doubt. If false, as soon after a boot, `time` may
   * follow it.
   */
  isSettled: boolean;
  /**
   * The earliest possible value of `time`, by the last trusted time. -Infinity if none is known.
   */
  floor: number;
  /** The boot time by the cluster's clock; null while the cluster agrees. */
  cluster: number | null;
  /**
   * The uptime until which the first report of the cluster is awaited; 0 without a cluster, or
   * after that report.
   */
  awaitsCluster: number;
  doubt: Doubt | null;
  /** False during a doubt, and also while the time waits for the cluster's first report. */
  isTrusted: boolean;
}

/** Reading the uptime means reading a file, so a reading is reused for this long. Seconds. */
const FRESH_SECS = 0.2;

export function createSigningClock(sources: ClockSources): SigningClock {
  const state = createInitialState(sources);
  let [wall, uptime] = [Number.NaN, 0];

  const poll = (isForced = false): State => {
    const now = sources.wallSecs();
    if (!isForced && Math.abs(now - wall) < FRESH_SECS) return state;

    [wall, uptime] = [now, sources.uptimeSecs()];
    checkWallClock(state, wall - uptime, uptime);
    return state;
  };

  return {
    /**
     * If the signing time follows the wall clock, that is read directly. Otherwise the time runs on
     * with the uptime.
     */
    nowSecs: () =>
      Math.floor(poll().time === wall - uptime ? sources.wallSecs() : state.time + uptime),
    isTrusted: () => poll().isTrusted,
    doubt: () => poll().doubt,
    aheadSecs: () =>
      poll().doubt === null
        ? 0
        : Math.max(state.time, wall - uptime, state.cluster ?? 0) - state.time,
    /**
     * The distance back to the cluster's clock if that disagrees, or else to the wall clock. It is
     * 0 while the cluster's report is awaited.
     */
    behindSecs: () =>
      poll().doubt === null || uptime < state.awaitsCluster
        ? 0
        : Math.max(0, state.time - (state.cluster ?? wall - uptime)),
    unconfirmedSecs: () => (poll().doubt === null ? wall - uptime - state.time : 0),
    setCluster(offsetSecs) {
      const bootTime = sources.wallSecs() - sources.uptimeSecs();
      state.cluster = Math.abs(offsetSecs) > JUMP_SECS ? bootTime + offsetSecs : null;
      state.awaitsCluster = 0;
      poll(true);
    },
    confirm() {
      const time = sources.wallSecs() - sources.uptimeSecs();
      Object.assign(state, { time, floor: time, cluster: null, awaitsCluster: 0 });
      poll(true);
    },
    toSave() {
      const hasJumped = poll().doubt?.witness === "uptime";
      return { timeSecs: state.time + uptime, uptimeSecs: uptime, boot: sources.boot, hasJumped };
    },
  };
}

function createInitialState({ saved, boot, hasCluster, uptimeSecs }: ClockSources): State {
  const uptime = uptimeSecs();
  // A jump that was seen in this same boot stays in doubt after a restart (C4).
  const isSettled = saved?.hasJumped === true && boot !== "" && saved.boot === boot;
  // The time cannot be before the saved one. After a jump in this boot, the saved boot time still
  // holds. Otherwise the floor assumes that no time has passed since the save.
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

/**
 * Compares the wall clock with each witness, and updates the time, the doubt and the trust in
 * `state`. The first case that applies wins. (1) It has jumped against the uptime. (2) It is behind
 * the last run. Both are doubts that leave `time` as it is. (3) It differs from the cluster, which
 * is a doubt too. (4) It is trusted, if the wait for the cluster is over, or there is no earlier
 * time, or it is at most an hour past that time. If none applies, the server was stopped for long:
 * there is no doubt, but no trust either until the cluster reports or the wait ends.
 */
function checkWallClock(state: State, wallBootTime: number, uptime: number): void {
  const raiseDoubt = (witness: Doubt["witness"], other: number): void => {
    state.doubt = { witness, offsetSecs: Math.round(wallBootTime - other) };
  };

  state.doubt = null;
  state.isTrusted = false;
  if (state.isSettled && Math.abs(wallBootTime - state.time) > JUMP_SECS)
    raiseDoubt("uptime", state.time);
  else if (wallBootTime < state.floor - JUMP_SECS) raiseDoubt("last run", state.floor);
  else if (state.cluster !== null && Math.abs(wallBootTime - state.cluster) > JUMP_SECS) {
    // Of two servers either may be wrong. The earlier time can be made safe for both (C3).
    state.time = Math.max(state.floor, Math.min(wallBootTime, state.cluster));
    state.isSettled = false;
    raiseDoubt("cluster", state.cluster);
  } else if (
    uptime >= state.awaitsCluster ||
    state.floor === -Infinity ||
    wallBootTime <= state.floor + JUMP_SECS
  ) {
    state.time = wallBootTime;
    state.isTrusted = true;
    state.isSettled = uptime > BOOT_SECS;
    // The floor rises only after the wait for the cluster, which may still report that this clock
    // is ahead.
    if (state.isSettled && uptime >= state.awaitsCluster) state.floor = wallBootTime;
  }
}
