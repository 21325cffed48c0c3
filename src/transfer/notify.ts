// SPDX-License-Identifier: Apache-2.0
/**
 * Decides which servers still need a NOTIFY for a new version, and when to repeat it (RFC 1996
 * §3.6).
 *
 * There is one task per zone and server. A newer serial replaces one that was not acknowledged yet,
 * and restarts the task. Any answer ends a task (§4.8); its content is kept for the operator.
 *
 * Invariants
 *   N1  At most `inFlightMax` tasks wait for an answer.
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
  /** How often it was said. */
  tries: number;
  /** When to say it next, or to give up; milliseconds of the clock that is handed in. */
  dueAt: number;
  /** RCODE of the answer; −1 without. */
  rcode: number;
}

export interface NotifyPlan {
  readonly tasks: ReadonlyMap<string, NotifyTask>;
  /** The zone has this serial now, and these remotes are to be told. */
  announce(apex: string, serial: number, remotes: readonly string[], now: number): void;
  /** Tasks whose turn it is; each counts as said. */
  take(now: number): readonly NotifyTask[];
  /** An answer came. */
  answered(apex: string, remote: string, rcode: number): void;
  /** When something is to be done next; null if nothing is under way. */
  nextAt(): number | null;
  /** Drops the tasks of a zone for all servers but these. */
  retain(apex: string, remotes: readonly string[]): void;
}

export function createNotifyPlan(inFlightMax: number): NotifyPlan {
  const tasks = new Map<string, NotifyTask>();
  /** Those of `tasks` that wait, or wait for an answer. */
  const open = new Set<NotifyTask>();
  /** All servers that ever had a task. */
  const told = new Set<string>();
  const end = (task: NotifyTask, state: NotifyState): void => {
    task.state = state;
    open.delete(task);
  };
  return {
    tasks,
    announce(apex, serial, remotes, now) {
      for (const remote of remotes) {
        const key = keyOf(apex, remote);
        const before = tasks.get(key);
        if (before !== undefined) open.delete(before);
        const fresh = { state: "waiting", tries: 0, dueAt: now, rcode: -1 } as const;
        const task = { apex, remote, serial, ...fresh };
        tasks.set(key, task);
        told.add(remote);
        open.add(task);
      }
    },
    take(now) {
      const taken: NotifyTask[] = [];
      let room = inFlightMax - countAsked(open);
      for (const task of open) {
        if (task.dueAt > now) continue;
        if (task.state === "asked" && task.tries >= NOTIFY_TRIES) {
          end(task, "failed");
          room += 1;
          continue;
        }
        if (task.state === "waiting") {
          if (room <= 0) continue;
          room -= 1;
        }
        task.state = "asked";
        task.dueAt = now + NOTIFY_WAIT_MS * 2 ** task.tries;
        task.tries += 1;
        taken.push(task);
      }
      return taken;
    },
    answered(apex, remote, rcode) {
      const task = tasks.get(keyOf(apex, remote));
      if (task === undefined || !open.has(task)) return;
      end(task, rcode === 0 ? "acknowledged" : "refused");
      task.rcode = rcode;
    },
    nextAt() {
      const full = countAsked(open) >= inFlightMax;
      let next: number | null = null;
      for (const task of open) {
        if (full && task.state === "waiting") continue;
        if (next === null || task.dueAt < next) next = task.dueAt;
      }
      return next;
    },
    retain(apex, remotes) {
      for (const remote of told) {
        const task = tasks.get(keyOf(apex, remote));
        if (task === undefined || remotes.includes(remote)) continue;
        tasks.delete(keyOf(apex, remote));
        open.delete(task);
      }
    },
  };
}

const keyOf = (apex: string, remote: string): string => `${apex} ${remote}`;

/** Tasks that wait for an answer. */
function countAsked(open: ReadonlySet<NotifyTask>): number {
  let count = 0;
  for (const { state } of open) if (state === "asked") count += 1;
  return count;
}
