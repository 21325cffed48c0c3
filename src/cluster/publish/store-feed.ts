// SPDX-License-Identifier: Apache-2.0
/**
 * Sends the changes of the store to the followers of a server of the cluster.
 *
 * The rows that were written since the last time go to all followers as one signed page. If they do not
 * fit, the page has only the new head, and the followers ask for the rest. A server without followers
 * reads and signs nothing.
 */
import { reasonOf } from "../../base/common/reason.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import { readPage } from "../../state/store/copy.ts";
import type { StoreReader } from "../../state/store/reader.ts";
import type { Head } from "../../state/store/transaction.ts";
import type { PageQuestion, PageUpdate, PlacedPage, Signed } from "../follow/frames.ts";
import type { FollowerBoard } from "./followers.ts";
import { paced } from "./paced.ts";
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
  /** Of what followers can get here; 0 for nothing. */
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
  let sent: Head | null = null;
  let trouble = "";
  let isClosed = false;
  const isOffered = (): boolean => !isClosed && source.isShared();
  const signed = (page: PlacedPage): PageUpdate => ({
    version: page.head.version,
    signed: sign(page),
  });
  const send = (): void => {
    try {
      if (!isOffered()) return;
      const head = reader.head();
      if (head.version === sent?.version && head.digest === sent.digest) return;
      const page = changesSince(reader, sent);
      board.rows(signed(page));
      sent = page.head;
      trouble = "";
    } catch (error) {
      if (trouble === "")
        log.warn(`changes could not be sent to the followers: ${reasonOf(error)}`);
      trouble = reasonOf(error);
    }
  };
  const sendSoon = paced(send);
  source.onChange(() => {
    if (board.count() > 0) sendSoon();
  });
  return {
    send,
    page: createPageCache(({ after, atLeast }) => {
      const page = isOffered() ? readPage(reader, after) : null;
      if (page === null || page.head.version < atLeast) throw new Error("it is catching up itself");
      return signed({ ...page, after });
    }),
    version: () => (isOffered() ? source.head().version : 0),
    close() {
      isClosed = true;
    },
  };
}

function changesSince(reader: StoreReader, sent: Head | null): PlacedPage {
  if (sent !== null) {
    const page = readPage(reader, sent.version);
    if (page.next === null && page.head.version > sent.version) {
      return { ...page, after: sent.version };
    }
  }
  const head = reader.head();
  return { after: head.version, rows: [], head, next: null };
}
