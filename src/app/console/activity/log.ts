// SPDX-License-Identifier: Apache-2.0
/** Follows a log of the server. A poll asks only for the newest entry; if that is new, the gap is read. */
import { useEffect, useRef, useState } from "preact/hooks";
import { apiPath, type Query, type Refusal, refusalOf, request } from "../data/client.ts";
import { type Loaded, useDocument } from "../data/documents.ts";

const EVERY_MS = 2000;
/** The most that one request can get. */
export const LIMIT_MAX = 4096;
/** A page that stays open for weeks must not grow. */
const KEPT_MAX = 20_000;

export interface LogSource<T> {
  readonly route: string;
  readonly filter: Query;
  /** Entries of the first request. */
  readonly limit: number;
  readonly keyOf: (entry: T) => string;
  /** The query for the entries after the newest one of the last poll. */
  readonly after: (last: T) => Query;
  /** Whether its answer continues what is known. If not, the log is read anew. */
  readonly fits?: (last: T, news: readonly T[]) => boolean;
  /** The query for older entries. Those that are known may come again. */
  readonly before: (oldest: T) => Query & { readonly limit: number };
}

interface State<T> {
  readonly of: string;
  /** Oldest first. */
  readonly entries: readonly T[];
  /** Of the whole log, whatever the filter. */
  readonly last: T | undefined;
  readonly hasOlder: boolean;
}

export interface Log<T> extends Loaded<readonly T[]> {
  readonly hasOlder: boolean;
  readOlder(): void;
}

export function useLog<T>(source: LogSource<T>): Log<T> {
  const { route, filter, limit, keyOf } = source;
  const of = apiPath([route], { ...filter, limit });
  const head = useDocument<readonly T[]>(apiPath([route], { limit: 1 }), EVERY_MS);
  const [state, setState] = useState<State<T> | null>(null);
  const [error, setError] = useState<Refusal | null>(null);
  const [tries, setTries] = useState(0);
  /** Requests are made one after the other, each with the result of the one before. */
  const turn = useRef(Promise.resolve<State<T> | null>(null));
  const read = async (query: Query) =>
    (await request<readonly T[]>("GET", apiPath([route], { ...filter, ...query }))).data;
  const merged = (...lists: (readonly T[])[]) => [
    ...new Map(lists.flat().map((one) => [keyOf(one), one])).values(),
  ];
  const inTurn = (step: (known: State<T> | null) => Promise<State<T> | null>): void => {
    turn.current = turn.current.then(async (known) => {
      try {
        const next = await step(known?.of === of ? known : null);
        if (next !== null) setState(next);
        setError(null);
        return next ?? known;
      } catch (thrown) {
        setError(refusalOf(thrown));
        setTimeout(() => setTries((count) => count + 1), EVERY_MS);
        return known;
      }
    });
  };
  useEffect(() => {
    if (head.data === undefined) return;
    const [last] = head.data;
    inTurn(async (known) => {
      if (known?.last !== undefined && known.entries.length < KEPT_MAX) {
        const news = await read({ ...source.after(known.last), limit: LIMIT_MAX });
        const isWhole = news.length < LIMIT_MAX && source.fits?.(known.last, news) !== false;
        if (isWhole) return { ...known, entries: merged(known.entries, news), last };
      }
      const entries = await read({ limit });
      return { of, entries, last, hasOlder: entries.length === limit && limit < LIMIT_MAX };
    });
  }, [of, head.data, tries]);
  const readOlder = (): void =>
    inTurn(async (known) => {
      if (!known?.hasOlder) return null;
      const query = source.before(known.entries[0]!);
      const older = await read(query);
      const hasOlder = older.length === query.limit && query.limit < LIMIT_MAX;
      return { ...known, entries: merged(older, known.entries), hasOlder };
    });
  const [isOutdated, hasOlder] = [state?.of !== of, state?.hasOlder === true];
  return {
    data: state?.entries,
    answer: undefined,
    error: head.error ?? error,
    isOutdated,
    hasOlder,
    readOlder,
  };
}
