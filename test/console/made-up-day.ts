// SPDX-License-Identifier: Apache-2.0
/**
 * Writes a made-up history of a day for the CDN of cdn.ts, for tests and pictures. It has a daily
 * rhythm in each POP, a drain of lhr, an outage of gru, a flood of random names, and a stop of the server.
 */
import { mkdirSync } from "node:fs";
import { DURATION_BOUNDS_MICROS } from "../../src/base/layout/counters.ts";
import { writeRecent } from "../../src/features/overview/file.ts";
import { collectHistoryPoints } from "../../src/features/overview/saved-history.ts";
import { SAVED_POPS_MAX, writeTraffic } from "../../src/features/overview/traffic-file.ts";
import { createHistory } from "../../src/runtime/telemetry/history.ts";
import type { TransitionDocument } from "../../src/state/documents/documents.ts";

/** Share of the steered answers now, and longitude. */
const POPS = {
  iad: [23, -77],
  lhr: [22, 0],
  fra: [16, 9],
  waw: [6, 21],
  gru: [9, -46],
  sin: [10, 104],
  nrt: [9, 140],
  syd: [5, 151],
} as const;
const TYPES = { A: 0.8, AAAA: 0.1, MX: 0.05, TXT: 0.05 };

/** Hours before now. */
const DRAIN = [16.5, 14.5] as const;
const STOP = [11.4, 11] as const;
const FLOOD = [7.4, 6.8] as const;
const OUTAGE = [3.6, 2.7] as const;
const SHORT_DRAIN = [0.62, 0.4] as const;

const CHANGES = [
  [DRAIN[0], "forced", "pop:lhr", "auto", "draining", "by anna: new routers"],
  [DRAIN[1], "forced", "pop:lhr", "draining", "auto", "by anna"],
  [STOP[0], "server", "ns1", "running", "stopped", ""],
  [STOP[1], "server", "ns1", "stopped", "running", ""],
  [OUTAGE[0], "pop", "gru", "up", "down", "0 of 6 endpoints are up"],
  [OUTAGE[1], "pop", "gru", "down", "up", "6 of 6 endpoints are up"],
  [SHORT_DRAIN[0], "forced", "pop:waw", "auto", "draining", "by ben: kernel update"],
  [SHORT_DRAIN[1], "forced", "pop:waw", "draining", "auto", "by ben"],
] as const;

const HOUR_MS = 3_600_000;
const STEP_SECS = 10;

/** To be called before the server starts. The day ends with about `perSecond` queries. */
export async function writeMadeUpDay(stateFolder: string, perSecond = 200): Promise<void> {
  const nowMs = Date.now();
  let history = createHistory();
  const parts = new Map<string, number>();
  const durations = DURATION_BOUNDS_MICROS.map(() => 0);
  let queries = 0;
  for (let ago = 24 * HOUR_MS; ago >= 0; ago -= STEP_SECS * 1000) {
    const [hours, atMs] = [ago / HOUR_MS, nowMs - ago];
    if (isIn(STOP, hours)) {
      if (history.busyAtMs() > 0)
        history = createHistory(
          collectHistoryPoints(history.list),
          atMs,
          history.breakdowns(SAVED_POPS_MAX),
        );
      continue;
    }
    const { all, rates } = ratesAt(hours, perSecond);
    queries += all * STEP_SECS;
    for (const [key, rate] of rates) parts.set(key, (parts.get(key) ?? 0) + rate * STEP_SECS);
    const slow = (all / perSecond) * wobble(hours, 0, 0.2);
    for (const [i, share] of [0, 20, 40, 30 * slow, 4 * slow, 0.7 * slow ** 2].entries())
      durations[i] += share;
    history.note({ atMs, queries, durations: [...durations], parts: new Map(parts) });
  }
  const transitions = CHANGES.map(
    ([hours, kind, subject, from, to, reason], i): TransitionDocument => {
      const atMs = nowMs - hours * HOUR_MS;
      return {
        sequence: i + 1,
        at: new Date(atMs).toISOString(),
        atMs,
        kind,
        subject,
        from,
        to,
        reason,
      };
    },
  );
  mkdirSync(stateFolder, { recursive: true, mode: 0o700 });
  // A time after the start is that of a server that has not stopped.
  const savedAtMs = nowMs + HOUR_MS;
  await writeRecent(stateFolder, {
    savedAtMs,
    points: collectHistoryPoints(history.list),
    transitions,
  });
  await writeTraffic(stateFolder, history.breakdowns(SAVED_POPS_MAX));
}

const isIn = ([from, to]: readonly [number, number], hours: number) => hours <= from && hours > to;

/** Around 1, and the same in each run. */
function wobble(hours: number, seed: number, size: number): number {
  const waves = [7, 23, 97, 411, 1013].map((speed) => Math.sin(hours * speed + seed * speed));
  return 1 + (size * waves.reduce((sum, one) => sum + one)) / 3;
}

function ratesAt(hours: number, perSecond: number) {
  const pops: Record<string, number> = {};
  for (const [pop, [share, longitude]] of Object.entries(POPS)) {
    const rhythm = (ago: number) => 1 + 0.4 * Math.cos(2 * Math.PI * (longitude / 360 - ago / 24));
    pops[pop] =
      ((0.0075 * perSecond * share * rhythm(hours)) / rhythm(0)) * wobble(hours, longitude, 0.05);
  }
  const move = (from: string, to: string) =>
    Object.assign(pops, { [to]: pops[to] + pops[from], [from]: 0 });
  if (isIn(DRAIN, hours)) move("lhr", "fra");
  if (isIn(OUTAGE, hours)) move("gru", "iad");
  if (isIn(SHORT_DRAIN, hours)) move("waw", "fra");
  const regular = Object.values(pops).reduce((sum, one) => sum + one) / 0.75;
  const flood = isIn(FLOOD, hours) ? 0.6 * perSecond * wobble(hours, 1, 0.15) : 0;
  const rates = new Map([
    ...Object.entries(pops).map(([pop, rate]) => [`pop:${pop}`, rate] as const),
    ...Object.entries(TYPES).map(
      ([type, share]) => [`type:${type}`, share * regular + (type === "A" ? flood : 0)] as const,
    ),
    ["code:NOERROR", 0.95 * regular],
    ["code:NXDOMAIN", 0.05 * regular + flood],
  ]);
  return { all: regular + flood, rates };
}
