// SPDX-License-Identifier: Apache-2.0
/** The query rate over time, the last changes, and the past states of endpoints as strips. */
import type { HistoryPoint, HistorySpan, TransitionDocument } from "../../control/documents.ts";
import { ask } from "./ask.ts";
import { byId, type Child, draw, make, rowsMax, show, table } from "./dom.ts";
import { stretchesOf, type Window } from "./strip.ts";
import { microsText, rateText, shorten, timeText, toneOf } from "./words.ts";

const SPAN_MS: Readonly<Record<HistorySpan, number>> = {
  hour: 3_600_000,
  day: 24 * 3_600_000,
  week: 7 * 24 * 3_600_000,
};
/** As many as a server keeps. */
const CHANGES_MAX = 4096;
/** Characters of a reason; `azimuth transitions` has all of it. */
const REASON_MAX = 240;

export const spanNow = (): HistorySpan =>
  byId("span").querySelector<HTMLInputElement>(":checked")!.value as HistorySpan;

/** What has changed as far as the server remembers, oldest first. */
let changes: readonly TransitionDocument[] = [];

/**
 * Fetches what is new. The last known change is asked for again: if it is another one now, the server
 * has begun a new history.
 */
export async function checkChanges(): Promise<readonly TransitionDocument[]> {
  const last = changes.at(-1);
  const path = `/api/v1/transitions?limit=${CHANGES_MAX}`;
  const more = await ask<TransitionDocument[]>(`${path}&after=${(last?.sequence ?? 1) - 1}`);
  const isSame = last !== undefined && more[0]?.atMs === last.atMs;
  if (isSame) changes = [...changes, ...more.slice(1)].slice(-CHANGES_MAX);
  else changes = last === undefined ? more : await ask<TransitionDocument[]>(path);
  return changes;
}

export function windowOf(startedAt: string): Window {
  const toMs = Date.now();
  const [first] = changes;
  const startMs = Date.parse(startedAt);
  // Of what was before the oldest change that is kept nothing is known.
  const isAll = first === undefined || first.sequence === 1;
  const sinceMs = isAll ? Math.min(startMs, first?.atMs ?? startMs) : first.atMs;
  return { fromMs: toMs - SPAN_MS[spanNow()], toMs, sinceMs };
}

export function strip(status: string, own: readonly TransitionDocument[], window: Window): Child {
  const stops = changes.filter(({ kind }) => kind === "server");
  const stretches = stretchesOf(status, own, window, stops);
  const percent = (part: number): string => `${(100 * part).toFixed(2)}%`;
  const times = own.filter(({ atMs }) => atMs > window.fromMs).length;
  const words = times === 0 ? "no change" : `${times} ${times === 1 ? "change" : "changes"}`;
  return draw(
    "svg",
    { class: "strip", role: "img", "aria-label": words },
    draw("title", {}, words),
    ...stretches.map(({ status: state, from, to }) =>
      draw("rect", {
        class: toneOf(state) || "none",
        height: "100%",
        x: percent(from),
        width: percent(to - from),
      }),
    ),
  );
}

export function showRates(points: readonly HistoryPoint[]): void {
  const toMs = Date.now();
  const fromMs = toMs - SPAN_MS[spanNow()];
  const seen = points.filter(({ at }) => Date.parse(at) >= fromMs);
  const last = seen.at(-1);
  const placeOf = ({ at }: HistoryPoint): number => (Date.parse(at) - fromMs) / (toMs - fromMs);
  const rates = seen.map((one) => ({ x: placeOf(one), y: one.queriesPerSecond }));
  const most = chart("rates", rates);
  byId("rate-words").textContent =
    last === undefined
      ? "Queries: the first value comes after a few seconds."
      : `Queries: ${rateText(last.queriesPerSecond)} now, at most ${rateText(most)}`;
  const times = seen.flatMap((one) =>
    one.p99Micros === null ? [] : [{ x: placeOf(one), y: one.p99Micros }],
  );
  const slowest = chart("times", times);
  byId("time-words").textContent =
    times.length === 0
      ? "Time to answer: no answers yet."
      : `Time to answer, 99 % within: ${microsText(times.at(-1)!.y)} now, at most ${microsText(slowest)}`;
  const clock = new Intl.DateTimeFormat("en", {
    ...(spanNow() === "week" ? { weekday: "short" } : {}),
    hour: "2-digit",
    minute: "2-digit",
    hour12: false,
  });
  const ends = [fromMs, toMs].map((one) => make("span", {}, clock.format(one)));
  show(byId("rate-axis"), ...ends);
}

/** Draws a line over its area, from 0 to the greatest value, which it gives. */
function chart(
  place: string,
  points: readonly { readonly x: number; readonly y: number }[],
): number {
  const most = points.reduce((greatest, { y }) => Math.max(greatest, y), 0);
  const line = points.map(
    ({ x, y }) => `${(360 * x).toFixed(1)} ${(98 - (94 * y) / (most || 1)).toFixed(1)}`,
  );
  const [begin, end] = [line[0], line.at(-1)].map((one) => one?.split(" ")[0]);
  const paths = [
    draw("path", { class: "area", d: `M${begin} 100L${line.join(" ")} ${end} 100z` }),
    draw("path", { class: "line", d: `M${line.join(" ")}` }),
  ];
  show(byId(place), ...(points.length === 0 ? [] : paths));
  return most;
}

export function showChanges(): void {
  const rows = changes
    .slice(-rowsMax())
    .toReversed()
    .map((one) => ({
      key: String(one.sequence),
      cells: [
        make("time", { datetime: one.at }, timeText(one.at)),
        `${one.kind} ${one.subject}`,
        make("span", {}, `${one.from} → `, make("span", { class: toneOf(one.to) }, one.to)),
        shorten(one.reason, REASON_MAX),
      ],
    }));
  const headings = [{ text: "Time" }, { text: "What" }, { text: "Change" }];
  show(
    byId("change-table"),
    rows.length === 0
      ? make("p", {}, "Nothing has changed yet.")
      : table([...headings, { text: "Reason", style: "long" }], rows),
  );
}
