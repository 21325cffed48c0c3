// SPDX-License-Identifier: Apache-2.0
/**
 * Polls the documents (JSON replies) of the API while a component shows them. Components read with
 * `useDocument` and write with `sendApiChange`.
 *
 * Invariants
 *   D1  Nothing is requested while the page is hidden, and no document is requested that no
 *       component shows.
 *   D2  One request at a time for each path, however many components use it. The pause after it is
 *       several times as long as it took, so a slow server gets fewer requests.
 */

import { useEffect, useReducer, useRef } from "preact/hooks";
import { type ApiCall, apiCall } from "../../../base/common/api.ts";
import { type Answer, errorToRefusal, Refusal, request } from "./client.ts";
import { askForConsent } from "./consent.ts";

const DEFAULT_INTERVAL_MS = 5000;
/** The pause after a request is at least this many times as long as the request took (D2). */
const PAUSE_FACTOR = 4;
/** `setTimeout` treats a longer delay as zero. */
const DELAY_MAX_MS = 2 ** 31 - 1;

export interface Loaded<T> {
  /** Undefined until the first reply. It is kept while the server does not answer. */
  readonly data: T | undefined;
  /** The whole reply that `data` comes from, with its ETag and headers. */
  readonly answer: Answer<T> | undefined;
  /** The error of the last request. */
  readonly error: Refusal | null;
  /** The data belongs to the previous query of the same path. */
  readonly isOutdated: boolean;
}

/** The state of one polled path, shared by all components that show it. */
interface Entry {
  answer: Answer<unknown> | undefined;
  error: Refusal | null;
  /** UNIX time of the last answer, milliseconds. */
  answeredAtMs: number;
  /** The callback of each component, with its poll interval in milliseconds. */
  readonly listeners: Map<() => void, number>;
  timer: number;
  /** The poll that is under way, or null during the pause. */
  running: Promise<void> | null;
  /** A reload was requested while a request was under way, so another must follow. */
  isBehind: boolean;
  /** Aborts the running request when no component shows the document any more (D1). */
  readonly unwanted: AbortController;
}

/** By API path, including the query. */
const entries = new Map<string, Entry>();

function isSameAnswer(a: Answer<unknown>, b: Answer<unknown>): boolean {
  const [totalA, totalB] = [a, b].map(({ headers }) => headers.get("x-total-count"));
  return a.text === b.text && a.tag === b.tag && a.next === b.next && totalA === totalB;
}

async function fetchDocument(path: string, entry: Entry): Promise<void> {
  const [answerBefore, errorBefore] = [entry.answer, entry.error?.message];
  try {
    const answer = await request({ method: "GET", path }, { signal: entry.unwanted.signal });
    // An unchanged answer keeps its old object, so that nothing is redrawn.
    if (entry.answer === undefined || !isSameAnswer(answer, entry.answer)) entry.answer = answer;
    entry.error = null;
    entry.answeredAtMs = Date.now();
  } catch (error) {
    entry.error = errorToRefusal(error);
    // A document that is gone or forbidden must not stay on the screen.
    if ([403, 404].includes(entry.error.status)) entry.answer = undefined;
  }

  if (answerBefore === entry.answer && errorBefore === entry.error?.message) return;
  for (const listener of entry.listeners.keys()) listener();
}

async function poll(path: string, entry: Entry): Promise<void> {
  let startMs: number;
  // Repeats if `load` was called during the request, because that reply may be older than the
  // reason for the call.
  do {
    entry.isBehind = false;
    startMs = performance.now();
    await fetchDocument(path, entry);
  } while (entry.isBehind && entry.listeners.size > 0);

  entry.running = null;
  if (entry.listeners.size === 0) return;

  // Status 0 means that the server did not reply; it is then tried again at the default interval.
  // Otherwise the pause is the shortest interval of the listeners, or longer after a slow request
  // (D2).
  const hasNoAnswer = entry.error?.status === 0;
  const everyMs = hasNoAnswer ? DEFAULT_INTERVAL_MS : Math.min(...entry.listeners.values());
  const busyMs = hasNoAnswer ? 0 : PAUSE_FACTOR * (performance.now() - startMs);
  const delayMs = Math.min(Math.max(everyMs, busyMs), DELAY_MAX_MS);
  entry.timer = window.setTimeout(() => {
    if (!document.hidden) void load(path, entry);
  }, delayMs);
}

/** Fetches a document now, or right after the running request (D2). */
function load(path: string, entry: Entry): Promise<void> {
  clearTimeout(entry.timer);
  entry.isBehind = entry.running !== null;
  entry.running ??= poll(path, entry);
  return entry.running;
}

export function reloadDocument({ path }: ApiCall): void {
  const entry = entries.get(path);
  if (entry !== undefined) void load(path, entry);
}

export async function refreshDocuments(): Promise<void> {
  await Promise.all([...entries].map(([path, entry]) => load(path, entry)));
}

document.addEventListener("visibilitychange", () => {
  if (!document.hidden) void refreshDocuments();
});

/**
 * Sends a change, and then refreshes all shown documents. It also refreshes after a refusal,
 * because somebody else may have changed them.
 */
export async function sendApiChange<T>(call: ApiCall<T>): Promise<Answer<T>> {
  try {
    return await request(call);
  } catch (error) {
    // If the server refuses a change of a zone as harmful, the user may confirm it and it is sent
    // with `force`. Steering and revisions have their own dialogs for that.
    const { status, errors } = errorToRefusal(error);
    const harms = errors.flatMap(({ field, detail }) => (field === "force" ? detail : []));
    const { path } = call;
    if (harms.length === 0 || !path.startsWith(apiCall("listZones").path)) throw error;
    if (!(await askForConsent(harms)))
      throw new Refusal({ status, detail: "Nothing was changed." });
    return await request({ ...call, path: `${path}${path.includes("?") ? "&" : "?"}force=true` });
  } finally {
    void refreshDocuments();
  }
}

function subscribe(path: string, everyMs: number, listener: () => void): () => void {
  const existing = entries.get(path);
  const entry: Entry = existing ?? {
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

  const needsShorterInterval = everyMs < Math.min(...entry.listeners.values());
  entry.listeners.set(listener, everyMs);
  if (existing === undefined || (needsShorterInterval && entry.running === null))
    void load(path, entry);
  // The answer may have arrived between rendering and this call.
  if (existing !== undefined) listener();

  return () => {
    entry.listeners.delete(listener);
    if (entry.listeners.size > 0) return;
    clearTimeout(entry.timer);
    entry.unwanted.abort();
    entries.delete(path);
  };
}

/**
 * Returns the document that a call reads, and keeps it up to date. Null requests nothing. With an
 * interval of `Infinity`, it is read again only after a change.
 */
export function useDocument<T>(call: ApiCall<T> | null, everyMs = DEFAULT_INTERVAL_MS): Loaded<T> {
  const path = call?.path ?? null;
  const [, redraw] = useReducer((count: number, _: null) => count + 1, 0);
  useEffect(
    () => (path === null ? undefined : subscribe(path, everyMs, () => redraw(null))),
    [path, everyMs],
  );

  // While only the query changes, the previous answer stays on the screen until the new one
  // arrives.
  const last = useRef<{ readonly path: string; readonly answer: Answer<T> | undefined }>(null);
  const entry = path === null ? undefined : entries.get(path);
  const error = entry?.error ?? null;
  let answer = entry?.answer as Answer<T> | undefined;
  const isPending = answer === undefined && error === null;
  const pathWithoutQuery = path?.split("?")[0] ?? "";
  if (!isPending) last.current = { path: pathWithoutQuery, answer };
  else if (last.current?.path === pathWithoutQuery) answer = last.current.answer;
  return { data: answer?.data, answer, error, isOutdated: isPending && answer !== undefined };
}

/** UNIX time of the last answer to a path that is shown, milliseconds; 0 if there was none. */
export function answeredAtMs({ path }: ApiCall): number {
  return entries.get(path)?.answeredAtMs ?? 0;
}
