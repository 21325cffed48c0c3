// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the store of a follower equal to that of the cluster. It takes the pages that are sent to all
 * followers, and asks for others if it has missed some.
 *
 * A relay may withhold, repeat and reorder pages. The digest of a store would not show a deliberate
 * choice among them, so each page names its place, under the signature.
 *
 * Invariants
 *   F1  Only pages that a server of the cluster has signed are used.
 *   F2  A page is used only at its own place, and never after a page of a later version. So the store
 *       is always one that the cluster has had, and never an earlier one than before.
 *   F3  A server that withholds rows, as one of an earlier release does, counts as silent. So the
 *       follower turns to another one.
 */
import { decode } from "@msgpack/msgpack";
import { reasonOf } from "../../base/common/reason.ts";
import { sameValue } from "../../base/common/same-value.ts";
import type { Page } from "../../state/store/copy.ts";
import type { Cursor } from "../../state/store/reader.ts";
import type { StoreFile } from "../store/file.ts";
import type { PageQuestion, PageUpdate, PlacedPage, Signed } from "./frames.ts";
import type { SavedState } from "./saved.ts";

/** Before the next try, after the server or the own disk has failed. Milliseconds. */
const AGAIN_MS = { server: 500, disk: 3000 } as const;
/** F3. */
const LACK_MS = 5000;
/** Pages that are kept while earlier ones are fetched. */
const WAITING_MAX = 64;

export interface StoreFollower {
  /** A page that was sent to all followers. */
  take(signed: Signed): void;
  /** Resolves when the pages that have come so far were tried. */
  settled(): Promise<void>;
  /** F3. To be called with the version that each table of health names. */
  isWithheld(version: number): boolean;
  /** Fetches the store again if its file was lost. To be called now and then. */
  poll(): void;
  /** The last version that the cluster has sent. */
  latest(): number;
  /** Why the file cannot be written; "" if it can. */
  trouble(): string;
  close(): Promise<void>;
}

export interface StoreFollowerOptions {
  readonly file: Pick<StoreFile, "head" | "check" | "copy" | "markComplete" | "close">;
  readonly saved: Pick<SavedState, "marks" | "mark">;
  /** Gives why a page does not count; "" if it does. */
  readonly verify: (signed: Signed) => string;
  readonly ask: (question: PageQuestion) => Promise<unknown>;
  /** For the followers of this server. */
  readonly forward: (update: PageUpdate) => void;
  /** `trouble()` has changed. */
  readonly onTrouble: (text: string) => void;
  /** "": a good page has come. */
  readonly onRefused: (reason: string) => void;
}

/** A failure of the other side, and not of the own file. */
class NoPage extends Error {}

export function createStoreFollower(options: StoreFollowerOptions): StoreFollower {
  const { file } = options;
  const { floor, reach, trouble } = createUpdater(options);
  const lack = createLackTimer();
  let waiting: PlacedPage[] = [];
  let latest: PlacedPage | null = null;
  let isRunning = false;
  let current: Promise<void> = Promise.resolve();
  let again: NodeJS.Timeout | null = null;
  let isClosed = false;
  const fetch = async (question: PageQuestion): Promise<Page> => {
    const page = await fetchPage(question, options);
    if (page.next === null) latest = page;
    lack.reset();
    return page;
  };
  const run = async (): Promise<void> => {
    if (isRunning || again !== null) return;
    isRunning = true;
    while (waiting.length > 0 && again === null && !isClosed) {
      const page = waiting.shift()!;
      current = reach(page, fetch).catch((error) => {
        waiting = [waiting.at(-1) ?? page];
        const retry = (): void => {
          again = null;
          void run();
        };
        again = setTimeout(retry, AGAIN_MS[error instanceof NoPage ? "server" : "disk"]).unref();
      });
      await current;
    }
    isRunning = false;
  };
  return {
    take(signed) {
      const page = openPage(signed, options);
      if (page === null || page.head.version < floor()) return;
      options.forward({ version: page.head.version, signed });
      latest = page;
      waiting = [...waiting.slice(1 - WAITING_MAX), page];
      void run();
    },
    async settled() {
      const last = waiting.at(-1);
      do await current;
      while (isRunning && last !== undefined && waiting.includes(last));
      await current;
    },
    isWithheld: (version) => trouble() === "" && lack.isOver(file.head().version, version),
    poll() {
      if (isRunning || latest === null || waiting.length > 0) return;
      waiting = [latest];
      void run();
    },
    trouble,
    latest: () => latest?.head.version ?? 0,
    async close() {
      isClosed = true;
      await current;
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
  /** F2. Without a mark the file is not known to be this cluster's. */
  const floor = (): number => {
    const { store } = saved.marks();
    return store === 0 ? 0 : Math.max(store, file.head().version);
  };
  return {
    floor,
    trouble: () => trouble,
    /** Brings the file to the version of `sent` at least. */
    async reach(sent: PlacedPage, fetch: (question: PageQuestion) => Promise<Page>) {
      let atLeast = sent.head.version;
      const source = async (after: Cursor): Promise<Page> => {
        const isCovered = typeof after === "number" && covers(sent, after, atLeast);
        const page = isCovered ? sent : await fetch({ kind: "page", after, atLeast });
        atLeast = page.head.version;
        // Position 0 would mark the file as that of a single server.
        return { ...page, head: { ...page.head, position: page.head.position || 1 } };
      };
      try {
        await file.check();
        if (atLeast < floor()) return;
        const { version, digest } = file.head();
        if (version !== atLeast || digest !== sent.head.digest) await file.copy(source);
        if (saved.marks().store !== atLeast) saved.mark({ store: atLeast });
        file.markComplete();
        setTrouble(null);
      } catch (error) {
        if (!(error instanceof NoPage)) setTrouble(error);
        throw error;
      }
    },
  };
}

/** Rows that are here already do no harm: the page has each in its latest version. */
function covers({ after, next, head }: PlacedPage, version: number, atLeast: number): boolean {
  return typeof after === "number" && after <= version && next === null && head.version >= atLeast;
}

/** F1. Null if it is refused. */
function openPage(signed: Signed, { verify, onRefused }: StoreFollowerOptions): PlacedPage | null {
  const wrong = verify(signed);
  onRefused(wrong);
  return wrong === "" ? (decode(signed.payload) as PlacedPage) : null;
}

async function fetchPage(
  question: PageQuestion,
  options: StoreFollowerOptions,
): Promise<PlacedPage> {
  const answer = await options.ask(question).catch((error) => {
    throw new NoPage(reasonOf(error));
  });
  const page = openPage({ ...(answer as Signed) }, options);
  if (page === null) throw new NoPage();
  if (sameValue(page.after, question.after) && page.head.version >= question.atLeast) return page;
  options.onRefused("it received a different page of the store than it requested");
  throw new NoPage();
}

/** F3. Each page that was asked for gives more time: a large store takes long. */
function createLackTimer() {
  let wanted: { readonly version: number; readonly since: number } | null = null;
  return {
    reset(): void {
      wanted = null;
    },
    isOver(own: number, published: number): boolean {
      if (wanted !== null && own >= wanted.version) wanted = null;
      if (own >= published) return false;
      wanted ??= { version: published, since: performance.now() };
      return performance.now() - wanted.since >= LACK_MS;
    },
  };
}
