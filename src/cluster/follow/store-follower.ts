// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the store of a follower (the changes made at run time) equal to that of the cluster. It
 * applies the pages of rows that are pushed to all followers, and requests other pages if it has
 * missed some.
 *
 * A relay may withhold, repeat and reorder pages. The digest of a store would not reveal a
 * deliberate selection of them, so the signature of each page also covers its position. A page has
 * the rows between the cursors `after` and `next`; `next` is null on the last page. Its `head` has
 * the version and digest of the store that it was read from.
 *
 * Invariants
 *   F1  Only pages that a server of the cluster has signed are used.
 *   F2  A page is used only at its signed position, and never after a page of a later version. So
 *       the store is always one that the cluster has had, and never goes back.
 *   F3  A server that withholds rows counts as silent. So the follower switches to another one.
 */
import { decode } from "@msgpack/msgpack";
import { reasonOf } from "../../base/common/reason.ts";
import { sameValue } from "../../base/common/same-value.ts";
import type { Page } from "../../state/store/copy.ts";
import type { Cursor } from "../../state/store/reader.ts";
import type { StoreFile } from "../store/file.ts";
import type { PageQuestion, PageUpdate, PlacedPage, Signed } from "./frames.ts";
import type { SavedState } from "./saved.ts";

/** The pause before a retry, after a failure of the followed server or of the local disk. */
const RETRY_MS = { server: 500, disk: 3000 } as const;
/** How long rows may be missing before their sender counts as silent (F3). */
const LACK_MS = 5000;
/** Pages that are kept while earlier ones are fetched. */
const WAITING_MAX = 64;

export interface StoreFollower {
  /** Accepts a page that was pushed to all followers. */
  take(signed: Signed): void;
  /** Resolves when all pages received so far have been applied or have failed. */
  settled(): Promise<void>;
  /**
   * True if rows have been missing for too long (F3). Call it with the store version of each health
   * table.
   */
  isWithheld(version: number): boolean;
  /** Fetches the store again if its file was lost. Call it periodically. */
  poll(): void;
  /** The last version that the cluster has sent. */
  latest(): number;
  /** Why the file cannot be written; "" if it can. */
  trouble(): string;
  close(): Promise<void>;
}

export interface StoreFollowerOptions {
  readonly file: Pick<StoreFile, "head" | "check" | "copy" | "markComplete" | "close">;
  /** Its mark `store` is the newest version that was accepted; 0 for none. */
  readonly saved: Pick<SavedState, "marks" | "mark">;
  /** Returns why the signature of a page is invalid; "" if it is valid. */
  readonly verify: (signed: Signed) => string;
  readonly ask: (question: PageQuestion) => Promise<unknown>;
  /** Sends a page to the followers of this server. */
  readonly forward: (update: PageUpdate) => void;
  /** `trouble()` has changed. */
  readonly onTrouble: (text: string) => void;
  /** Called with the reason when a page is refused, and with "" when a valid one arrives. */
  readonly onRefused: (reason: string) => void;
}

/** The followed server did not deliver a usable page. Any other error comes from the local file. */
class PageUnavailable extends Error {}

export function createStoreFollower(options: StoreFollowerOptions): StoreFollower {
  const { file } = options;
  const { floor: lowestAcceptedVersion, reach: catchUpTo, trouble } = createUpdater(options);
  const lackTimer = createLackTimer();
  let waiting: PlacedPage[] = [];
  // The last page that was pushed, or that ended a fetch. `poll` applies it again, which does
  // nothing if the file is up to date.
  let latest: PlacedPage | null = null;
  let isRunning = false;
  let currentUpdate: Promise<void> = Promise.resolve();
  let retryTimer: NodeJS.Timeout | null = null;
  let isClosed = false;

  const fetch = async (question: PageQuestion): Promise<Page> => {
    const page = await fetchPage(question, options);
    if (page.next === null) latest = page;
    lackTimer.reset();
    return page;
  };

  const applyWaitingPages = async (): Promise<void> => {
    if (isRunning || retryTimer !== null) return;

    isRunning = true;
    while (waiting.length > 0 && retryTimer === null && !isClosed) {
      const page = waiting.shift()!;
      currentUpdate = catchUpTo(page, fetch).catch((error) => {
        // The newest page suffices for the retry, because missing rows are fetched.
        waiting = [waiting.at(-1) ?? page];
        const retry = (): void => {
          retryTimer = null;
          void applyWaitingPages();
        };
        retryTimer = setTimeout(
          retry,
          RETRY_MS[error instanceof PageUnavailable ? "server" : "disk"],
        ).unref();
      });
      await currentUpdate;
    }
    isRunning = false;
  };

  return {
    take(signed) {
      const page = openPage(signed, options);
      if (page === null || page.head.version < lowestAcceptedVersion()) return;

      options.forward({ version: page.head.version, signed });
      latest = page;
      // The oldest pages are dropped; their rows are fetched instead.
      waiting = [...waiting.slice(1 - WAITING_MAX), page];
      void applyWaitingPages();
    },
    async settled() {
      // Wait until the page that is last now has left the queue, and then until it has been
      // applied.
      const last = waiting.at(-1);
      do await currentUpdate;
      while (isRunning && last !== undefined && waiting.includes(last));
      await currentUpdate;
    },
    isWithheld: (version) => trouble() === "" && lackTimer.isOver(file.head().version, version),
    poll() {
      if (isRunning || latest === null || waiting.length > 0) return;
      waiting = [latest];
      void applyWaitingPages();
    },
    trouble,
    latest: () => latest?.head.version ?? 0,
    async close() {
      isClosed = true;
      await currentUpdate;
      await file.close();
    },
  };
}

function createUpdater({ file, saved, onTrouble }: StoreFollowerOptions) {
  let trouble = "";
  const setTrouble = (error: unknown): void => {
    const before = trouble;
    trouble = error === null ? "" : `it cannot save changes: ${reasonOf(error)}`;
    if (trouble !== before) onTrouble(trouble);
  };

  /**
   * The lowest version that is still accepted (F2). Without a mark, the file may belong to another
   * cluster, so any version is accepted.
   */
  const floor = (): number => {
    const { store } = saved.marks();
    return store === 0 ? 0 : Math.max(store, file.head().version);
  };

  return {
    floor,
    trouble: () => trouble,
    /**
     * Brings the file up to at least the version of `pushed`, and fetches the rows that this page
     * lacks. `file.copy` calls `source` for one page after another. Each raises `atLeast`, so that
     * no older page can follow it (F2).
     */
    async reach(pushed: PlacedPage, fetch: (question: PageQuestion) => Promise<Page>) {
      let atLeast = pushed.head.version;
      const source = async (after: Cursor): Promise<Page> => {
        // A cursor that is a number stands for all changes up to that version.
        const isCovered = typeof after === "number" && covers(pushed, after, atLeast);
        const page = isCovered ? pushed : await fetch({ kind: "page", after, atLeast });
        atLeast = page.head.version;
        // Position 0 would mark the file as that of a single server.
        return { ...page, head: { ...page.head, position: page.head.position || 1 } };
      };

      try {
        await file.check();
        if (atLeast < floor()) return;

        const { version, digest } = file.head();
        if (version !== atLeast || digest !== pushed.head.digest) await file.copy(source);
        if (saved.marks().store !== atLeast) saved.mark({ store: atLeast });
        file.markComplete();
        setTrouble(null);
      } catch (error) {
        if (!(error instanceof PageUnavailable)) setTrouble(error);
        throw error;
      }
    },
  };
}

/**
 * True if this page alone brings a store of `version` up to `atLeast`. It may repeat rows that are
 * already here, because it has each in its latest version.
 */
function covers({ after, next, head }: PlacedPage, version: number, atLeast: number): boolean {
  return typeof after === "number" && after <= version && next === null && head.version >= atLeast;
}

/** Verifies and decodes a page (F1). Returns null if it is refused. */
function openPage(signed: Signed, { verify, onRefused }: StoreFollowerOptions): PlacedPage | null {
  const signatureFault = verify(signed);
  onRefused(signatureFault);
  return signatureFault === "" ? (decode(signed.payload) as PlacedPage) : null;
}

async function fetchPage(
  question: PageQuestion,
  options: StoreFollowerOptions,
): Promise<PlacedPage> {
  const answer = await options.ask(question).catch((error) => {
    throw new PageUnavailable(reasonOf(error));
  });

  const page = openPage({ ...(answer as Signed) }, options);
  if (page === null) throw new PageUnavailable();
  if (sameValue(page.after, question.after) && page.head.version >= question.atLeast) return page;

  options.onRefused("it received a different page of the store than it requested");
  throw new PageUnavailable();
}

/**
 * Measures how long the store has lagged behind the published version (F3). Each fetched page
 * resets it, because a large store takes long to copy.
 */
function createLackTimer() {
  // The version that was first found missing, and when. Later versions do not restart the timer.
  let wanted: { readonly version: number; readonly since: number } | null = null;
  return {
    reset(): void {
      wanted = null;
    },
    isOver(localVersion: number, publishedVersion: number): boolean {
      if (wanted !== null && localVersion >= wanted.version) wanted = null;
      if (localVersion >= publishedVersion) return false;
      wanted ??= { version: publishedVersion, since: performance.now() };
      return performance.now() - wanted.since >= LACK_MS;
    },
  };
}
