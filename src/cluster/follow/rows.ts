// SPDX-License-Identifier: Apache-2.0
/**
 * Wires up the replication of the store (the changes made at run time) in a follower's cluster
 * thread. Pages of rows come from the followed server and go on to this server's own followers.
 * Reports of progress travel the other way.
 */

import { decode } from "@msgpack/msgpack";
import { withTimeout } from "../../base/system/timeout.ts";
import type { StoreSyncStatus } from "../../state/revision/served.ts";
import { NO_PROGRESS, type Progress, servedUpTo } from "../../state/store/progress.ts";
import type { BoardOptions } from "../publish/follower-connection.ts";
import { limitLags, narrowLags } from "../publish/follower-progress.ts";
import type { FollowerBoard } from "../publish/followers.ts";
import { paceWork } from "../publish/paced.ts";
import { createPageCache } from "../publish/page-cache.ts";
import { LATE_MS } from "../publish/progress-board.ts";
import { describeStoreStatus } from "../store/replica.ts";
import type { Figures } from "../thread/figures.ts";
import type { PageQuestion, PlacedPage, Signed } from "./frames.ts";
import type { FollowLink } from "./link.ts";
import {
  createStoreFollower,
  type StoreFollower,
  type StoreFollowerOptions,
} from "./store-follower.ts";

export interface Rows extends StoreFollower {
  /** The options with which a relay's board forwards pages and progress. */
  readonly relaying: BoardOptions;
  describeStatus(): StoreSyncStatus;
  figures(): Partial<Figures>;
  /** Records how much of the store this server serves. */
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

  const report = paceWork(() => {
    const upstream = link();
    if (upstream === null) return;

    const current = { progress, trouble: follower.trouble(), behind: board().progress() };
    const text = JSON.stringify(current);
    if (upstream !== reported?.link || text !== reported.text) upstream.progress(current);
    reported = { link: upstream, text };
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
    describeStatus: () => describeStoreStatus({ head: options.file.head, isShared: () => true }),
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
      progress = limitLags(narrowLags(next, progress));
      report();
    },
  };
}

/** The longest that a stuck disk may delay a revision, and the drains queued behind it. */
const ROWS_MS_MAX = 5000;

/**
 * Resolves when the revision `next` may be installed. It waits for the rows that were sent before
 * it, because the serial of a changed zone file depends on them. A drain keeps the number of the
 * revision in force, and does not wait.
 */
export async function waitForEarlierRows(
  rows: Pick<Rows, "settled">,
  inForce: number,
  next: number,
): Promise<void> {
  // A server that has no revision yet is not ready, and must not become so without the rows.
  if (inForce === 0) await rows.settled();
  else if (next !== inForce) await withTimeout(rows.settled(), ROWS_MS_MAX, { ref: false });
}
