// SPDX-License-Identifier: Apache-2.0
/**
 * Answers followers that ask for pages of the store. Those that are behind by the same changes ask for
 * the same pages, so each is read and signed once, and passes the connection of a relay once.
 */
import { setImmediate as turn } from "node:timers/promises";
import type { Cursor } from "../../state/store/reader.ts";
import type { PageQuestion, PageUpdate, Signed } from "../follow/frames.ts";
import { createTurns } from "../thread/notifier.ts";

/** Of about 256 KiB each. */
const PAGES_MAX = 64;
/** The memory is given back when nobody has asked for so long. Milliseconds. */
const KEPT_MS = 10_000;

/** The result rejects a malformed question. `fetch` is called for one page at a time. */
export function createPageCache(
  fetch: (question: PageQuestion) => PageUpdate | Promise<PageUpdate>,
): (question: PageQuestion) => Promise<Signed> {
  const pages = new Map<string, PageUpdate>();
  const inTurn = createTurns();
  let timer: NodeJS.Timeout | undefined;
  return async (sent) => {
    const question = checked(sent);
    const key = JSON.stringify(question.after);
    const kept = (): Signed | null => {
      const page = pages.get(key);
      return page !== undefined && page.version >= question.atLeast ? page.signed : null;
    };
    const fetchOnce = async (): Promise<Signed> => {
      const known = kept();
      if (known !== null) return known;
      // Heartbeats go between two pages.
      await turn();
      const page = await fetch(question);
      pages.delete(key);
      pages.set(key, page);
      if (pages.size > PAGES_MAX) pages.delete(pages.keys().next().value!);
      clearTimeout(timer);
      timer = setTimeout(() => pages.clear(), KEPT_MS).unref();
      return page.signed;
    };
    return kept() ?? inTurn(fetchOnce);
  };
}

function checked({ after, atLeast }: PageQuestion): PageQuestion {
  if (!Number.isSafeInteger(atLeast))
    throw new Error("the request for a page of the store has an invalid version");
  return { kind: "page", after: cursorOf(after), atLeast };
}

function cursorOf(after: Cursor): Cursor {
  if (typeof after === "number" && Number.isSafeInteger(after)) return after;
  const { version, scope, key } = { ...(after as Exclude<Cursor, number>) };
  if (Number.isSafeInteger(version) && typeof scope === "string" && typeof key === "string") {
    return { version, scope, key };
  }
  throw new Error("the request for a page of the store has an invalid cursor");
}
