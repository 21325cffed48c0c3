// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the documents of the API up to date while a component shows them.
 *
 * Invariants
 *   D1  Nothing is asked for while the page is hidden, and no document that nothing shows.
 *   D2  One request at a time for each path, however many components use it. The pause after it is
 *       several times as long as it took, so a slow server gets fewer requests.
 */
import { useEffect, useReducer, useRef } from "preact/hooks";
import {
  type Answer,
  apiPath,
  type Method,
  type Refusal,
  type RequestOptions,
  refusalOf,
  request,
} from "./client.ts";

const EVERY_MS = 5000;
const PAUSE_FACTOR = 4;
/** Browsers take a longer delay for none. */
const DELAY_MAX_MS = 2 ** 31 - 1;

export interface Loaded<T> {
  /** Undefined until it has come. It stays while the server does not answer. */
  readonly data: T | undefined;
  readonly answer: Answer<T> | undefined;
  /** Of the last request. */
  readonly error: Refusal | null;
  /** The data belongs to the previous query of the same path. */
  readonly isOutdated: boolean;
}

interface Entry {
  answer: Answer<unknown> | undefined;
  error: Refusal | null;
  /** UNIX time of the last answer, milliseconds. */
  answeredAtMs: number;
  /** Each with the time after which it wants new data. */
  readonly listeners: Map<() => void, number>;
  timer: number;
  running: Promise<void> | null;
  /** A change was made while the request was under way. */
  isBehind: boolean;
  /** D1, for the request that is under way. */
  readonly unwanted: AbortController;
}

const entries = new Map<string, Entry>();

function isSame(a: Answer<unknown>, b: Answer<unknown>): boolean {
  const [total, other] = [a, b].map(({ headers }) => headers.get("x-total-count"));
  return a.text === b.text && a.tag === b.tag && a.next === b.next && total === other;
}

async function ask(path: string, entry: Entry): Promise<void> {
  const before = [entry.answer, entry.error?.message];
  try {
    const answer = await request("GET", path, { signal: entry.unwanted.signal });
    if (entry.answer === undefined || !isSame(answer, entry.answer)) entry.answer = answer;
    entry.error = null;
    entry.answeredAtMs = Date.now();
  } catch (error) {
    entry.error = refusalOf(error);
    // What is gone or forbidden must not stay on the screen.
    if ([403, 404].includes(entry.error.status)) entry.answer = undefined;
  }
  if (before[0] === entry.answer && before[1] === entry.error?.message) return;
  for (const listener of entry.listeners.keys()) listener();
}

async function poll(path: string, entry: Entry): Promise<void> {
  let began: number;
  do {
    entry.isBehind = false;
    began = performance.now();
    await ask(path, entry);
  } while (entry.isBehind && entry.listeners.size > 0);
  entry.running = null;
  if (entry.listeners.size === 0) return;
  const hasNoAnswer = entry.error?.status === 0;
  const everyMs = hasNoAnswer ? EVERY_MS : Math.min(...entry.listeners.values());
  const busyMs = hasNoAnswer ? 0 : PAUSE_FACTOR * (performance.now() - began);
  const delayMs = Math.min(Math.max(everyMs, busyMs), DELAY_MAX_MS);
  entry.timer = window.setTimeout(() => {
    if (!document.hidden) void load(path, entry);
  }, delayMs);
}

function load(path: string, entry: Entry): Promise<void> {
  clearTimeout(entry.timer);
  entry.isBehind = entry.running !== null;
  entry.running ??= poll(path, entry);
  return entry.running;
}

/** Asks again for a document that is shown. */
export function reload(path: string): void {
  const entry = entries.get(path);
  if (entry !== undefined) void load(path, entry);
}

/** Asks again for all that is shown. */
export async function refresh(): Promise<void> {
  await Promise.all([...entries].map(([path, entry]) => load(path, entry)));
}

document.addEventListener("visibilitychange", () => {
  if (!document.hidden) void refresh();
});

/** Sends a change. What is shown is read again, also after a refusal: somebody else may have changed it. */
export async function change<T>(
  method: Method,
  path: string,
  options: RequestOptions = {},
): Promise<Answer<T>> {
  try {
    return await request<T>(method, path, options);
  } catch (error) {
    // Steering and revisions ask in their own dialogs.
    const harms = refusalOf(error).errors.flatMap(({ field, detail }) =>
      field === "force" ? detail : [],
    );
    const question = `${harms.join("\n")}\n\nMake the change anyway?`;
    if (harms.length === 0 || !path.startsWith(apiPath(["zones"])) || !confirm(question))
      throw error;
    return await request<T>(method, `${path}${path.includes("?") ? "&" : "?"}force=true`, options);
  } finally {
    void refresh();
  }
}

function subscribe(path: string, everyMs: number, listener: () => void): () => void {
  const known = entries.get(path);
  const entry: Entry = known ?? {
    answer: undefined,
    error: null,
    answeredAtMs: 0,
    listeners: new Map(),
    timer: 0,
    running: null,
    isBehind: false,
    unwanted: new AbortController(),
  };
  entries.set(path, entry);
  const isKeener = everyMs < Math.min(...entry.listeners.values());
  entry.listeners.set(listener, everyMs);
  if (known === undefined || (isKeener && entry.running === null)) void load(path, entry);
  // The answer may have come between the drawing and this call.
  if (known !== undefined) listener();
  return () => {
    entry.listeners.delete(listener);
    if (entry.listeners.size > 0) return;
    clearTimeout(entry.timer);
    entry.unwanted.abort();
    entries.delete(path);
  };
}

/** The document at a path; null asks for nothing. With `Infinity` it is read again only after a change. */
export function useDocument<T>(path: string | null, everyMs = EVERY_MS): Loaded<T> {
  const [, redraw] = useReducer((count: number, _: null) => count + 1, 0);
  useEffect(
    () => (path === null ? undefined : subscribe(path, everyMs, () => redraw(null))),
    [path, everyMs],
  );
  const last = useRef<{ readonly path: string; readonly answer: Answer<T> | undefined }>(null);
  const entry = path === null ? undefined : entries.get(path);
  const error = entry?.error ?? null;
  let answer = entry?.answer as Answer<T> | undefined;
  const isPending = answer === undefined && error === null;
  const bare = path?.split("?")[0] ?? "";
  if (!isPending) last.current = { path: bare, answer };
  else if (last.current?.path === bare) answer = last.current.answer;
  return { data: answer?.data, answer, error, isOutdated: isPending && answer !== undefined };
}

/** UNIX time of the last answer to a path that is shown, milliseconds; 0 if there was none. */
export function answeredAtMs(path: string): number {
  return entries.get(path)?.answeredAtMs ?? 0;
}
