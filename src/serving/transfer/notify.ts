// SPDX-License-Identifier: Apache-2.0
/**
 * Decides which servers still need a NOTIFY for a new version, and when to repeat it (RFC 1996
 * §3.6).
 *
 * There is one task per zone and server. A newer serial replaces one that was not acknowledged yet,
 * and restarts the task. Any answer ends a task (§4.8); its content is kept for the operator.
 *
 * Invariants
 *   N1  For each server, at most `inFlightMax` tasks wait for the answer to their first attempt.
 *       Each server has its own limit, so a dead one delays no other. Repeats do not count, so a
 *       zone that a server ignores delays its other zones for one wait only.
 *   N2  Every task ends: with an answer, or after NOTIFY_TRIES attempts.
 *   N3  Finished tasks cost nothing: each call examines open tasks only.
 */

/** §3.6 asks for a bounded number. */
export const NOTIFY_TRIES = 5;
/** The first wait for an answer; each later one is twice as long. §3.6 proposes 60 s for all. */
export const NOTIFY_WAIT_MS = 3000;

/** `waiting`: not sent yet. `asked`: sent, and not answered yet. The others are final. */
export type NotifyState = "waiting" | "asked" | "acknowledged" | "refused" | "failed";

export interface NotifyTask {
  readonly apex: string;
  /** The id of the server that is notified, a "remote" of the configuration. */
  readonly remote: string;
  serial: number;
  state: NotifyState;
  /** How often it was sent. */
  tries: number;
  /** When to send it next, or to give up; in milliseconds of the caller's clock. */
  dueAt: number;
  /** When it was last sent, by the same clock; 0 before the first attempt. */
  sentAt: number;
  /** RCODE of the answer; −1 without. */
  rcode: number;
}

export interface NotifyPlan {
  /** The last task of each zone and server, by `taskKey`. */
  readonly tasks: ReadonlyMap<string, NotifyTask>;
  /** Starts a task for each of `remotes`, for the zone's new serial. */
  announce(apex: string, serial: number, remotes: readonly string[], now: number): void;
  /** Returns the tasks that are due, and counts them as sent. */
  take(now: number): readonly NotifyTask[];
  /** Records an answer, which ends the task. */
  answered(apex: string, remote: string, rcode: number): void;
  /** When `take` is to be called next; null if no task is open. */
  nextAt(): number | null;
  /**
   * Drops the tasks of a zone. It keeps those of the servers in `remotes`, and of the servers for
   * which `isKept` returns true.
   */
  retain(apex: string, remotes: readonly string[], isKept?: (remote: string) => boolean): void;
  /** The last task of a zone for each server, also those that have ended. */
  tasksOf(apex: string): readonly NotifyTask[];
  findTask(apex: string, remote: string): NotifyTask | undefined;
  /** False if a newer serial has replaced the task, or it was dropped. */
  isCurrent(task: NotifyTask): boolean;
}

/** The open tasks of one server. */
interface ServerQueue {
  /** In the order of their announcement. */
  readonly waiting: Set<NotifyTask>;
  readonly asked: Set<NotifyTask>;
}

export function createNotifyPlan(inFlightMax: number): NotifyPlan {
  const tasks = new Map<string, NotifyTask>();
  /** By remote, for all that ever had a task. */
  const queues = new Map<string, ServerQueue>();
  // Takes a task out of its server's queue. It stays in `tasks`.
  const close = (task: NotifyTask): void => {
    const { waiting, asked } = queues.get(task.remote)!;
    waiting.delete(task);
    asked.delete(task);
  };

  return {
    tasks,
    announce(apex, serial, remotes, now) {
      for (const remote of remotes) {
        const key = taskKey(apex, remote);
        const replaced = tasks.get(key);
        if (replaced !== undefined) close(replaced);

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
        const queue = queues.get(remote) ?? { waiting: new Set(), asked: new Set() };
        queues.set(remote, queue);
        queue.waiting.add(task);
      }
    },
    take: (now) => [...queues.values()].flatMap((queue) => takeDueTasks(queue, inFlightMax, now)),
    answered(apex, remote, rcode) {
      const task = tasks.get(taskKey(apex, remote));
      if (task?.state !== "asked") return;
      task.state = rcode === 0 ? "acknowledged" : "refused";
      task.rcode = rcode;
      close(task);
    },
    nextAt() {
      let next = Number.POSITIVE_INFINITY;
      for (const queue of queues.values()) {
        const [first] = queue.waiting;
        // A waiting task counts only if there is room to begin it.
        if (first !== undefined && countFirstAttempts(queue) < inFlightMax)
          next = Math.min(next, first.dueAt);
        for (const { dueAt } of queue.asked) next = Math.min(next, dueAt);
      }
      return Number.isFinite(next) ? next : null;
    },
    retain(apex, remotes, isKept) {
      for (const remote of queues.keys()) {
        const task = tasks.get(taskKey(apex, remote));
        if (task === undefined || remotes.includes(remote) || isKept?.(remote)) continue;
        tasks.delete(taskKey(apex, remote));
        close(task);
      }
    },
    tasksOf: (apex) =>
      [...queues.keys()].flatMap((remote) => tasks.get(taskKey(apex, remote)) ?? []),
    findTask: (apex, remote) => tasks.get(taskKey(apex, remote)),
    isCurrent: (task) => tasks.get(taskKey(task.apex, task.remote)) === task,
  };
}

/** Repeats or gives up the tasks that are due, and begins others as far as there is room. */
function takeDueTasks(queue: ServerQueue, inFlightMax: number, now: number): NotifyTask[] {
  const taken: NotifyTask[] = [];
  const attempt = (task: NotifyTask): void => {
    task.state = "asked";
    task.sentAt = now;
    task.dueAt = now + NOTIFY_WAIT_MS * 2 ** task.tries;
    task.tries += 1;
    taken.push(task);
  };

  for (const task of queue.asked) {
    if (task.dueAt > now) continue;
    if (task.tries < NOTIFY_TRIES) attempt(task);
    else {
      task.state = "failed";
      queue.asked.delete(task);
    }
  }

  // Repeats are not limited. New tasks may begin until `inFlightMax` first attempts are open (N1).
  const takenMax = taken.length + inFlightMax - countFirstAttempts(queue);
  for (const task of queue.waiting) {
    if (taken.length >= takenMax) break;
    queue.waiting.delete(task);
    queue.asked.add(task);
    attempt(task);
  }
  return taken;
}

/** The tasks that wait for the answer to their first attempt, which `inFlightMax` limits (N1). */
function countFirstAttempts({ asked }: ServerQueue): number {
  return [...asked].filter(({ tries }) => tries === 1).length;
}

const taskKey = (apex: string, remote: string): string => `${apex} ${remote}`;
