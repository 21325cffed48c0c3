// SPDX-License-Identifier: Apache-2.0
/**
 * Generates the figures of docs/reference/benchmarks.md and README.md from the published results. Each block
 * between `<!-- figures: NAME -->` and `<!-- end -->` is replaced; the text around it is written by hand.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type HttpFigures, TRANSPORTS, WAYS } from "../http/result.ts";
import { bestRun, type PeersResult } from "../peers/result.ts";
import { ROOT, type Table } from "../support/kit.ts";
import { type Comparison, comparisonTable, figureText, markdownTable } from "./comparison.ts";
import { drawHeadlineChart, tabulateHeadlines } from "./headlines.ts";
import { cdnTable, xdpTable } from "./paired-tables.ts";
import {
  dataSetRows,
  forwardRows,
  ixfrRows,
  oneProcessorRows,
  overloadRows,
  secondariesRows,
  tcpRows,
  zoneRows,
} from "./part-rows.ts";
import { PART_NAMES } from "./parts.ts";
import { type RestartFigures, tabulateRestarts } from "./restarts-table.ts";
import { type Results, readPublished } from "./results.ts";
import { countText, mediansOf, peerRows, SERVER_OF, transferRows, updateRows } from "./rows.ts";
import { signedSteeringTable, signingTable } from "./signing-tables.ts";

const PAGES = ["README.md", "docs/reference/benchmarks.md"];
const CHART = "docs/speed.svg";
const BLOCK = /(<!-- figures: ([\w-]+) -->\n)[\s\S]*?(<!-- end -->)/g;

/** Text of the pages and the chart, by path. Throws if a result is incomplete. */
export function benchmarkFiles(results: Results = readPublished()): Record<string, string> {
  const blocks = blocksOf(results);
  const pages = PAGES.map((path) => [path, fill(readFileSync(join(ROOT, path), "utf8"), blocks)]);
  return { ...Object.fromEntries(pages), [CHART]: drawHeadlineChart(results) };
}

export function fill(page: string, blocks: Readonly<Record<string, string>>): string {
  return page.replace(BLOCK, (_, begin: string, name: string, end: string) => {
    const text = blocks[name];
    if (text === undefined) throw new Error(`there are no figures named ${name}`);
    if (/NaN|undefined|Infinity/.test(text)) throw new Error(`a figure is missing in ${name}`);
    return `${begin}\n${text}\n\n${end}`;
  });
}

function blocksOf(results: Results): Readonly<Record<string, string>> {
  const peers = peerRows(results);
  const zones = zoneRows(results);
  const tcp = tcpRows(results);
  const all = (...parts: readonly Readonly<Record<string, Comparison>>[]) =>
    parts.flatMap((part) => Object.values(part));
  const comparisons = {
    answers: [
      ...[peers.staticRate, peers.largeRate, ...all(dataSetRows(results))],
      ...[peers.staticP50, peers.staticP99],
      ...all(oneProcessorRows(results), overloadRows(results)),
    ],
    tcp: all(tcp, forwardRows(results)),
    start: [
      ...[peers.smallStart, peers.smallRestart, peers.smallMemory],
      ...[peers.largeStart, peers.largeRestart, peers.largeMemory, ...all(zones)],
    ],
    changes: [
      ...[peers.edit, ...updateRows(results), ...transferRows(results)],
      ...all(ixfrRows(results), secondariesRows(results)),
    ],
  };
  const tables = Object.entries(comparisons).map(([name, rows]) => [
    name,
    rows.length === 0 ? notMeasured(name) : comparisonTable(rows),
  ]);
  const slowest = Math.max(...failoverRows(results).map(({ max }) => max));
  return {
    ...Object.fromEntries(tables),
    readme: tabulateHeadlines(results),
    "readme-failover": `With the default probes, every 3 seconds, a failed POP was out of all answers within ${Math.ceil(slowest)} seconds.`,
    "answers-notes": [spreadText(results), lostText(results), scriptText(results)].join("\n"),
    "signed-steering": signedSteeringTable(results) ?? notMeasured("signed-steering"),
    signing: signingTable(results) ?? notMeasured("signing"),
    store: ownTables(results, "store"),
    tiny: ownTables(results, "tiny"),
    memory: ownTables(results, "memory"),
    "large-cdn": ownTables(results, "large-cdn"),
    operations: ownTables(results, "operations"),
    threads: ownTables(results, "threads"),
    failover: failoverTable(results),
    load: loadTable(results),
    upgrade: upgradeText(results),
    restarts: "restarts" in results ? restartsTable(results) : notMeasured("restarts"),
    cdn: cdnTable(results) ?? notMeasured("cdn"),
    xdp: xdpTable(results),
    http:
      "http" in results
        ? `${httpRateTable(results)}\n\n${httpLatencyTable(results)}`
        : notMeasured("http"),
    sources: sourcesText(results),
  };
}

const notMeasured = (part: string): string =>
  `Not measured yet: run \`npm run bench:manual -- ${part}\`.`;

function scriptText(results: Results): string {
  const script = mediansOf(results, "W1").find(({ server }) => server === "azimuth-ts");
  return `Without the [addon](../install.md#platforms), Azimuth gives ${figureText(script?.highestRate ?? Number.NaN)} answers per second from the small zone.`;
}

const percentText = (part: number): string => `${figureText(100 * part)} %`;

/** How far the rounds of one server lie apart, which shows how much a ratio of medians is worth. */
function spreadText(results: Results): string {
  const { cells } = (results.answers.results as PeersResult["results"]).peers;
  const ofServers = cells.filter(({ server }) => server in SERVER_OF);
  const rounds = Map.groupBy(ofServers, ({ server, workload }) => `${server} ${workload}`);
  const spreads = [...rounds.values()].flatMap((list) => {
    const rates = list.flatMap((cell) => bestRun(cell)?.rate ?? []);
    return rates.length === 0 ? [] : Math.max(...rates) / Math.min(...rates);
  });
  const factor = Math.max(1, ...spreads).toFixed(1);
  return `In the first row, a server's fastest round had up to ${factor} times the rate of its slowest.`;
}

/** Latency counts answered queries only, so losses belong beside it. */
function lostText(results: Results): string {
  const losses = mediansOf(results, "W1")
    .filter(({ server, at100k }) => server in SERVER_OF && at100k !== null && at100k.lostPart > 0)
    .map(({ server, at100k }) => `${SERVER_OF[server]} ${percentText(at100k!.lostPart)}`);
  return `Queries lost while the latency of the small zone was measured: ${losses.length === 0 ? "none" : losses.join(", ")}.`;
}

type FailoverRow = { readonly loss: string } & Record<"count" | "p50" | "p99" | "max", number>;

function failoverRows(results: Results): readonly FailoverRow[] {
  const { failover } = results.failover.results as { failover: { rows: FailoverRow[] } };
  return failover.rows.filter(({ loss }) => loss.startsWith("POP"));
}

function failoverTable(results: Results): string {
  const rows = failoverRows(results).map(({ loss, count, p50, p99, max }) => [
    loss.replace("refuses", "refuses connections").replace("hangs", "is silent"),
    countText(count),
    ...[p50, p99, max].map((seconds) => seconds.toFixed(2)),
  ]);
  return markdownTable(["", "times", "median, s", "99th percentile, s", "longest, s"], rows);
}

/** The usual cases and the worst ones. The result file has all. */
const LOAD_ROWS =
  /^(no reports|default|restart in 45|the crowd|the same|a POP reports a th|overflow to|overflow and 50)/;

function loadTable(results: Results): string {
  const { table } = results.load.results as { table: { head: string[]; rows: string[][] } };
  return markdownTable(
    table.head,
    table.rows.filter(([name]) => LOAD_ROWS.test(name!)),
  );
}

/** Of a benchmark that makes its tables itself. */
function ownTables(results: Results, part: keyof Results): string {
  if (!(part in results)) return notMeasured(part);
  const { tables } = results[part].results as { tables: readonly Table[] };
  const cellOf = (cell: string | number) => (typeof cell === "number" ? figureText(cell) : cell);
  const texts = tables.map(({ title, head, rows }) =>
    markdownTable(
      [title, ...head.slice(1)],
      rows.map((row) => row.map(cellOf)),
    ),
  );
  return texts.join("\n\n");
}

function upgradeText(results: Results): string {
  type Key = "upgrades" | "sent" | "lost" | "wrong" | "maxLatencyMicros" | "medianTookMs";
  const run = results.upgrade.results as Record<Key, number>;
  const [sent, lost, wrong] = [run.sent, run.lost, run.wrong].map(countText);
  return `In ${run.upgrades} upgrades of about ${figureText(run.medianTookMs / 1000)} s, ${lost} of ${sent} queries were lost and ${wrong} answers were wrong. The longest latency was ${figureText(run.maxLatencyMicros / 1000)} ms.`;
}

function restartsTable(results: Results): string {
  const { sides } = results.restarts.results as { sides: readonly RestartFigures[] };
  const { head, rows } = tabulateRestarts(sides);
  return markdownTable(
    head,
    rows.map((row) => row.map(String)),
  );
}

const httpOf = (results: Results): HttpFigures =>
  (results.http.results as { http: HttpFigures }).http;

function httpRateTable(results: Results): string {
  const tops = httpOf(results).ways.flatMap((way) => way.tops);
  if (tops.length === 0) return "Not measured: h2load was not installed.";
  const rows = tops.map(({ transport, ours, bare }) => [
    TRANSPORTS[transport],
    figureText(ours.perSec),
    countText(ours.failed),
    figureText(bare.perSec),
    (ours.perSec / bare.perSec).toFixed(2),
  ]);
  return markdownTable(
    ["", "answers per second", "failed", "baseline", "Azimuth ÷ baseline"],
    rows,
  );
}

function httpLatencyTable(results: Results): string {
  const steps = httpOf(results).ways.flatMap((way) => way.steps);
  const rows = steps.map(({ way, rate, dropped, failed, p50, p99 }) => [
    WAYS[way],
    countText(rate),
    percentText(dropped),
    percentText(failed),
    figureText(p50),
    figureText(p99),
  ]);
  const head = [
    "",
    "requests per second",
    "not sent",
    "failed",
    "median, ms",
    "99th percentile, ms",
  ];
  return markdownTable(head, rows);
}

function sourcesText(results: Results): string {
  const measured = PART_NAMES.filter((name) => name in results);
  const sources = Map.groupBy(measured, (name) => {
    const { commit, cpu, cores, system, node, loadAverage } = results[name].environment;
    const [load] = loadAverage as readonly number[];
    // A benchmark itself keeps all processors at work.
    const busy = load! > 2 * Number(cores) ? ", **busy with other work**" : "";
    return `commit ${commit} on ${cores} × ${cpu}, ${system}, Node.js ${node}${busy}`;
  });
  const lines = [...sources].map(
    ([source, names]) => `- ${sources.size === 1 ? "All parts" : names.join(", ")}: ${source}.`,
  );
  const versions = results.answers.environment["versions"] as object;
  const servers = Object.entries(versions)
    .filter(([name]) => ["nsd", "knot", "gdnsd"].includes(name))
    .map(([name, version]) => `${SERVER_OF[name]} ${version}`);
  const missing = PART_NAMES.filter((name) => !(name in results));
  if (missing.length > 0) lines.push(`- ${notMeasured(missing.join(" "))}`);
  return [...lines, `- ${servers.join(", ")}.`].join("\n");
}
