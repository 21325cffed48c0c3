// SPDX-License-Identifier: Apache-2.0
/** The store in the thread of a follower: connects it with the server above and the followers below. */
import { setTimeout as pause } from "node:timers/promises";
import { decode } from "@msgpack/msgpack";
import type { StoreStanding } from "../../state/revision/served.ts";
import { NO_PROGRESS, type Progress, servedUpTo } from "../../state/store/progress.ts";
import { narrowed, shortened } from "../publish/follower-progress.ts";
import type { BoardOptions, FollowerBoard } from "../publish/followers.ts";
import { paced } from "../publish/paced.ts";
import { createPageCache } from "../publish/page-cache.ts";
import { LATE_MS } from "../publish/progress-board.ts";
import { storeStanding } from "../store/replica.ts";
import type { Figures } from "../thread/figures.ts";
import type { PageQuestion, PlacedPage, Signed } from "./frames.ts";
import type { FollowLink } from "./link.ts";
import {
  createStoreFollower,
  type StoreFollower,
  type StoreFollowerOptions,
} from "./store-follower.ts";

export interface Rows extends StoreFollower {
  /** What the board of a relay needs to pass pages and progress on. */
  readonly relaying: BoardOptions;
  standing(): StoreStanding;
  figures(): Partial<Figures>;
  /** What this server serves now. */
  progressed(progress: Progress): void;
  /** Reports the progress, if it has changed or the connection is a new one. */
  report(): void;
}

export interface RowsOptions extends Omit<StoreFollowerOptions, "ask" | "forward"> {
  readonly link: () => FollowLink | null;
  readonly board: () => Pick<FollowerBoard, "rows" | "progress">;
}

export function createRows({ link, board, ...options }: RowsOptions): Rows {
  let progress = NO_PROGRESS;
  let reported: { readonly link: FollowLink; readonly text: string } | null = null;
  const report = paced(() => {
    const to = link();
    if (to === null) return;
    const next = { progress, trouble: follower.trouble(), behind: board().progress() };
    const text = JSON.stringify(next);
    if (to !== reported?.link || text !== reported.text) to.progress(next);
    reported = { link: to, text };
  });
  const ask = (question: PageQuestion): Promise<unknown> =>
    link()?.ask(question) ?? Promise.reject(new Error("the cluster cannot be reached"));
  const follower = createStoreFollower({
    ...options,
    ask,
    forward: (update) => board().rows(update),
    onTrouble(text) {
      options.onTrouble(text);
      report();
    },
  });
  // A relay cannot sign the rows of its own file. Its followers verify what it fetches for them.
  const page = createPageCache(async (question) => {
    const signed = (await ask(question)) as Signed;
    return { signed, version: (decode(signed.payload) as PlacedPage).head.version };
  });
  return {
    ...follower,
    report,
    standing: () => storeStanding({ head: options.file.head, isShared: () => true }),
    figures() {
      const { version } = options.file.head();
      const storeLag = Math.max(version, follower.latest()) - servedUpTo(progress);
      const storeMissing = Math.max(0, follower.latest() - version);
      return {
        storeVersion: version,
        storeShared: 1,
        storeMissing,
        storeLag: Math.max(0, storeLag),
      };
    },
    relaying: { page, onProgress: report, lateMs: LATE_MS.relay },
    take(signed) {
      follower.take(signed);
      report();
    },
    progressed(next) {
      progress = shortened(narrowed(next, progress));
      report();
    },
  };
}

/** A stuck disk must not hold up a revision for longer, nor the drains behind it. Milliseconds. */
const ROWS_MS_MAX = 5000;

/**
 * Resolves when the revision `next` may be installed. The serial of a changed zone file follows from the
 * rows that came before it. A drain has the number of the revision in force, and needs none.
 */
export async function afterRows(
  rows: Pick<Rows, "settled">,
  inForce: number,
  next: number,
): Promise<void> {
  // A server that has no revision yet is not ready, and must not become so without the rows.
  if (inForce === 0) await rows.settled();
  else if (next !== inForce)
    await Promise.race([rows.settled(), pause(ROWS_MS_MAX, undefined, { ref: false })]);
}
