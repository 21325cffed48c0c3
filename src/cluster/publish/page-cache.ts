// SPDX-License-Identifier: Apache-2.0
/**
 * Caches the signed pages of the store that followers request. Followers that lack the same changes
 * request the same pages, so each is read and signed once, and crosses the connection of a relay
 * once.
 */

import { setImmediate as turn } from "node:timers/promises";
import { createCache } from "../../base/common/cache.ts";
import type { Cursor } from "../../state/store/reader.ts";
import type { PageQuestion, PageUpdate, Signed } from "../follow/frames.ts";
import { createTurns } from "../thread/notifier.ts";

/** A page has about 256 KiB. */
const PAGES_MAX = 64;
/** The cache is emptied when no page has been fetched for this long. */
const KEPT_MS = 10_000;

/**
 * Returns the handler for requests, which rejects malformed ones. `fetch` is called for one page at
 * a time.
 */
export function createPageCache(
  fetch: (question: PageQuestion) => PageUpdate | Promise<PageUpdate>,
): (question: PageQuestion) => Promise<Signed> {
  const pages = createCache<PageUpdate>(PAGES_MAX);
  const inTurn = createTurns();
  let timer: NodeJS.Timeout | undefined;

  return async (request) => {
    const question = validateQuestion(request);
    const key = JSON.stringify(question.after);
    const findCached = (): Signed | null => {
      const page = pages.get(key);
      return page !== undefined && page.version >= question.atLeast ? page.signed : null;
    };

    const fetchOnce = async (): Promise<Signed> => {
      const cached = findCached();
      if (cached !== null) return cached;

      // Yield to the event loop, so that heartbeats are sent between two pages.
      await turn();
      const page = await fetch(question);

      pages.set(key, page);
      clearTimeout(timer);
      timer = setTimeout(() => pages.clear(), KEPT_MS).unref();
      return page.signed;
    };

    return findCached() ?? inTurn(fetchOnce);
  };
}

function validateQuestion({ after, atLeast }: PageQuestion): PageQuestion {
  if (!Number.isSafeInteger(atLeast))
    throw new Error("the request for a page of the store has an invalid version");
  return { kind: "page", after: validateCursor(after), atLeast };
}

function validateCursor(after: Cursor): Cursor {
  if (typeof after === "number" && Number.isSafeInteger(after)) return after;
  const { version, scope, key } = { ...(after as Exclude<Cursor, number>) };
  if (Number.isSafeInteger(version) && typeof scope === "string" && typeof key === "string") {
    return { version, scope, key };
  }
  throw new Error("the request for a page of the store has an invalid cursor");
}
