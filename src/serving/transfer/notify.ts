// SPDX-License-Identifier: Apache-2.0
/**
 * Decides which servers still need a NOTIFY for a new version, and when to repeat it (RFC 1996
 * §3.6).
 *
 * There is one task per zone and server. A newer serial replaces one that was not acknowledged yet,
 * and restarts the task. Any answer ends a task (§4.8); its content is kept for the operator.
 *
 * Invariants
 *   N1  At most `inFlightMax` tasks of one server wait for the answer to their first attempt. So a
 *       dead server delays no other, and a zone that a server ignores delays its other zones for
 *       one wait only.
 *   N2  Every task ends: with an answer, or after NOTIFY_TRIES attempts.
 *   N3  Finished tasks cost nothing: each turn examines open tasks only.
 */

/** §3.6 asks for a bounded number. */
export const NOTIFY_TRIES = 5;
/** The first wait for an answer; each later one is twice as long. §3.6 proposes 60 s in all cases. */
export const NOTIFY_WAIT_MS = 3000;

export type NotifyState = "waiting" | "asked" | "acknowledged" | "refused" | "failed";

export interface NotifyTask {
  readonly apex: string;
  /** Id of a remote. */
  readonly remote: string;
  serial: number;
  state: NotifyState;
  /** How often it was sent. */
  tries: number;
  /** When to send it next, or to give up; milliseconds of the clock that is handed in. */
  dueAt: number;
  /** When it was last sent, by the same clock; 0 before the first attempt. */
  sentAt: number;
  /** RCODE of the answer; −1 without. */
  rcode: number;
}

export interface NotifyPlan {
  readonly tasks: ReadonlyMap<string, NotifyTask>;
  /** The zone has this serial now, and these remotes are to be notified. */
  announce(apex: string, serial: number, remotes: readonly string[], now: number): void;
  /** Tasks that are due; each counts as sent. */
  take(now: number): readonly NotifyTask[];
  /** An answer came. */
  answered(apex: string, remote: string, rcode: number): void;
  /** When something is to be done next; null if nothing is under way. */
  nextAt(): number | null;
  /** Drops the tasks of a zone for all servers but these, and those that pass `isKept`. */
  retain(apex: string, remotes: readonly string[], isKept?: (remote: string) => boolean): void;
  /** The last task of a zone for each server, also those that have ended. */
  tasksOf(apex: string): readonly NotifyTask[];
  /** False if a newer serial has replaced the task, or it was dropped. */
  isCurrent(task: NotifyTask): boolean;
}

/** The open tasks of one server. */
interface Lane {
  /** In the order of their announcement. */
  readonly waiting: Set<NotifyTask>;
  readonly asked: Set<NotifyTask>;
}

export function createNotifyPlan(inFlightMax: number): NotifyPlan {
  const tasks = new Map<string, NotifyTask>();
  /** Of all servers that ever had a task. */
  const lanes = new Map<string, Lane>();
  const close = (task: NotifyTask): void => {
    const { waiting, asked } = lanes.get(task.remote)!;
    waiting.delete(task);
    asked.delete(task);
  };
  return {
    tasks,
    announce(apex, serial, remotes, now) {
      for (const remote of remotes) {
        const key = keyOf(apex, remote);
        const before = tasks.get(key);
        if (before !== undefined) close(before);
        const task: NotifyTask = {
          apex,
          remote,
          serial,
          state: "waiting",
          tries: 0,
          dueAt: now,
          sentAt: 0,
          rcode: -1,
        };
        tasks.set(key, task);
        const lane = lanes.get(remote) ?? { waiting: new Set(), asked: new Set() };
        lanes.set(remote, lane);
        lane.waiting.add(task);
      }
    },
    take: (now) => [...lanes.values()].flatMap((lane) => takeFrom(lane, inFlightMax, now)),
    answered(apex, remote, rcode) {
      const task = tasks.get(keyOf(apex, remote));
      if (task?.state !== "asked") return;
      task.state = rcode === 0 ? "acknowledged" : "refused";
      task.rcode = rcode;
      close(task);
    },
    nextAt() {
      let next = Number.POSITIVE_INFINITY;
      for (const lane of lanes.values()) {
        const [first] = lane.waiting;
        if (first !== undefined && placesInUse(lane) < inFlightMax)
          next = Math.min(next, first.dueAt);
        for (const { dueAt } of lane.asked) next = Math.min(next, dueAt);
      }
      return Number.isFinite(next) ? next : null;
    },
    retain(apex, remotes, isKept) {
      for (const remote of lanes.keys()) {
        const task = tasks.get(keyOf(apex, remote));
        if (task === undefined || remotes.includes(remote) || isKept?.(remote)) continue;
        tasks.delete(keyOf(apex, remote));
        close(task);
      }
    },
    tasksOf: (apex) => [...lanes.keys()].flatMap((remote) => tasks.get(keyOf(apex, remote)) ?? []),
    isCurrent: (task) => tasks.get(keyOf(task.apex, task.remote)) === task,
  };
}

/** Repeats or gives up the tasks that are due, and begins others as far as there is room. */
function takeFrom(lane: Lane, inFlightMax: number, now: number): NotifyTask[] {
  const taken: NotifyTask[] = [];
  const attempt = (task: NotifyTask): void => {
    task.state = "asked";
    task.sentAt = now;
    task.dueAt = now + NOTIFY_WAIT_MS * 2 ** task.tries;
    task.tries += 1;
    taken.push(task);
  };
  for (const task of lane.asked) {
    if (task.dueAt > now) continue;
    if (task.tries < NOTIFY_TRIES) attempt(task);
    else {
      task.state = "failed";
      lane.asked.delete(task);
    }
  }
  const end = taken.length + inFlightMax - placesInUse(lane);
  for (const task of lane.waiting) {
    if (taken.length >= end) break;
    lane.waiting.delete(task);
    lane.asked.add(task);
    attempt(task);
  }
  return taken;
}

/** N1. */
function placesInUse({ asked }: Lane): number {
  return [...asked].filter(({ tries }) => tries === 1).length;
}

const keyOf = (apex: string, remote: string): string => `${apex} ${remote}`;
