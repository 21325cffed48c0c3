// SPDX-License-Identifier: Apache-2.0
/**
 * Sends the changes of the store to the followers of a server of the cluster.
 *
 * The rows that were written since the last send go to all followers as one signed page. If they do
 * not fit, the page has only the new head (version and digest), and the followers request the rest.
 * A server without followers reads and signs nothing.
 */
import { reasonOf } from "../../base/common/reason.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import { readCopyPage } from "../../state/store/copy.ts";
import type { StoreReader } from "../../state/store/reader.ts";
import type { Head } from "../../state/store/transaction.ts";
import type { PageQuestion, PageUpdate, PlacedPage, Signed } from "../follow/frames.ts";
import type { FollowerBoard } from "./followers.ts";
import { paceWork } from "./paced.ts";
import { createPageCache } from "./page-cache.ts";

/** The store of this server. */
export interface StoreSource {
  readonly reader: StoreReader;
  head(): Head;
  /** False while its rows are not known to be those of the cluster. */
  isShared(): boolean;
  onChange(listener: () => void): void;
}

export interface StoreFeed {
  /** Sends what has changed, also if there is no follower yet. */
  send(): void;
  page(question: PageQuestion): Promise<Signed>;
  /** The version of the store that followers can get from this server; 0 for none. */
  version(): number;
  close(): void;
}

export interface StoreFeedOptions {
  readonly source: StoreSource;
  readonly sign: (page: PlacedPage) => Signed;
  readonly board: Pick<FollowerBoard, "count" | "rows">;
  readonly log: Pick<Log, "warn">;
}

export function createStoreFeed({ source, sign, board, log }: StoreFeedOptions): StoreFeed {
  const { reader } = source;
  let sentHead: Head | null = null;
  let trouble = "";
  let isClosed = false;

  const isOffered = (): boolean => !isClosed && source.isShared();
  const signPage = (page: PlacedPage): PageUpdate => ({
    version: page.head.version,
    signed: sign(page),
  });

  const send = (): void => {
    try {
      if (!isOffered()) return;
      const head = reader.head();
      if (head.version === sentHead?.version && head.digest === sentHead.digest) return;

      const page = readChangesSince(reader, sentHead);
      board.rows(signPage(page));
      sentHead = page.head;
      trouble = "";
    } catch (error) {
      if (trouble === "")
        log.warn(`changes could not be sent to the followers: ${reasonOf(error)}`);
      trouble = reasonOf(error);
    }
  };

  const sendSoon = paceWork(send);
  source.onChange(() => {
    if (board.count() > 0) sendSoon();
  });

  return {
    send,
    /**
     * `after` is the position from which the page continues, and `atLeast` the lowest version of
     * the store that the follower accepts.
     */
    page: createPageCache(({ after, atLeast }) => {
      const page = isOffered() ? readCopyPage(reader, after) : null;
      if (page === null || page.head.version < atLeast) throw new Error("it is catching up itself");
      return signPage({ ...page, after });
    }),
    version: () => (isOffered() ? source.head().version : 0),
    close() {
      isClosed = true;
    },
  };
}

/**
 * Returns the rows written after `sentHead` if they fit on one page, or else a page with only the
 * current head.
 */
function readChangesSince(reader: StoreReader, sentHead: Head | null): PlacedPage {
  if (sentHead !== null) {
    const page = readCopyPage(reader, sentHead.version);
    if (page.next === null && page.head.version > sentHead.version) {
      return { ...page, after: sentHead.version };
    }
  }

  const head = reader.head();
  return { after: head.version, rows: [], head, next: null };
}
