// SPDX-License-Identifier: Apache-2.0
/**
 * A hook that keeps a copy of a server's log (audit entries or state transitions) up to date. It
 * polls only the newest entry. When that changes, it fetches the entries since the previous one.
 */

import { useEffect, useRef, useState } from "preact/hooks";
import type { ApiCall } from "../../../base/common/api.ts";
import { errorToRefusal, type Refusal, request } from "../data/client.ts";
import { type Loaded, useDocument } from "../data/documents.ts";

const POLL_INTERVAL_MS = 2000;
/** The most entries that the API returns for one request. */
export const LIMIT_MAX = 4096;
/**
 * Beyond this many entries the log is read afresh, so that a page that stays open for weeks does
 * not grow.
 */
const KEPT_MAX = 20_000;

interface Limit {
  readonly limit: number;
}

/** `Q` is the query of the operation that lists the entries. */
export interface LogSource<T, Q> {
  readonly buildCall: (query: Q | Limit) => ApiCall<readonly T[]>;
  readonly filter: Q;
  readonly limit: number;
  readonly keyOf: (entry: T) => string;
  /** The query for the entries after the newest one of the last poll. */
  readonly after: (last: T) => Q;
  /**
   * Whether the reply to that query continues the known entries. If not, the log is read afresh.
   */
  readonly fits?: (last: T, news: readonly T[]) => boolean;
  /** The query for older entries. Its reply may repeat known entries. */
  readonly before: (oldest: T) => Q & Limit;
}

interface State<T> {
  /** The API path, with filter and limit, from which the entries were read. */
  readonly of: string;
  /** Oldest first. */
  readonly entries: readonly T[];
  /** The newest entry of the whole log, even if the filter excludes it. */
  readonly last: T | undefined;
  readonly hasOlder: boolean;
}

export interface Log<T> extends Loaded<readonly T[]> {
  readonly hasOlder: boolean;
  readOlder(): void;
}

export function useLog<T, Q extends object>(source: LogSource<T, Q>): Log<T> {
  const { buildCall, filter, limit, keyOf } = source;
  const { path } = buildCall({ ...filter, limit });
  const newest = useDocument(buildCall({ limit: 1 }), POLL_INTERVAL_MS);
  const [state, setState] = useState<State<T> | null>(null);
  const [error, setError] = useState<Refusal | null>(null);
  const [retryCount, setTries] = useState(0);
  /** Requests run one after the other, and each gets the state that the previous one left. */
  const queue = useRef(Promise.resolve<State<T> | null>(null));

  const fetchEntries = async (query: Limit) =>
    (await request(buildCall({ ...filter, ...query }))).data;
  const mergeEntries = (...lists: (readonly T[])[]) => [
    ...new Map(lists.flat().map((entry) => [keyOf(entry), entry])).values(),
  ];

  const enqueue = (step: (known: State<T> | null) => Promise<State<T> | null>): void => {
    queue.current = queue.current.then(async (known) => {
      try {
        const next = await step(known?.of === path ? known : null);
        if (next !== null) setState(next);
        setError(null);
        return next ?? known;
      } catch (thrown) {
        setError(errorToRefusal(thrown));
        setTimeout(() => setTries((count) => count + 1), POLL_INTERVAL_MS);
        return known;
      }
    });
  };

  useEffect(() => {
    if (newest.data === undefined) return;
    const [last] = newest.data;
    enqueue(async (known) => {
      if (known?.last !== undefined && known.entries.length < KEPT_MAX) {
        const newEntries = await fetchEntries({ ...source.after(known.last), limit: LIMIT_MAX });
        const isGapless =
          newEntries.length < LIMIT_MAX && source.fits?.(known.last, newEntries) !== false;
        if (isGapless) return { ...known, entries: mergeEntries(known.entries, newEntries), last };
      }

      const entries = await fetchEntries({ limit });
      return { of: path, entries, last, hasOlder: entries.length === limit && limit < LIMIT_MAX };
    });
  }, [path, newest.data, retryCount]);

  const readOlder = (): void =>
    enqueue(async (known) => {
      if (!known?.hasOlder) return null;
      const query = source.before(known.entries[0]!);
      const older = await fetchEntries(query);
      const hasOlder = older.length === query.limit && query.limit < LIMIT_MAX;
      return { ...known, entries: mergeEntries(older, known.entries), hasOlder };
    });

  const [isOutdated, hasOlder] = [state?.of !== path, state?.hasOlder === true];
  return {
    data: state?.entries,
    answer: undefined,
    error: newest.error ?? error,
    isOutdated,
    hasOlder,
    readOlder,
  };
}
