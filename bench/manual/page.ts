// SPDX-License-Identifier: Apache-2.0
/**
 * Generates the figures of docs/benchmarks.md and README.md from the published results. Each block
 * between `<!-- figures: NAME -->` and `<!-- end -->` is replaced; the text around it is written by hand.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type HttpFigures, TRANSPORTS, WAYS } from "../http/result.ts";
import { ROOT, type Table } from "../kit.ts";
import { bestRun, type PeersResult } from "../peers/result.ts";
import { barChart, type ChartRow } from "../svg.ts";
import { comparisonTable, figureText, markdownTable, summaryTable } from "./comparison.ts";
import { consoleTable } from "./console-table.ts";
import { discoveryTable } from "./discovery-table.ts";
import { cdnTable, xdpTable } from "./paired-tables.ts";
import {
  dataSetRows,
  forwardRows,
  ixfrRows,
  namesTable,
  oneProcessorRows,
  overloadRows,
  secondariesRows,
  tcpRows,
  zoneRows,
} from "./part-rows.ts";
import { PART_NAMES } from "./parts.ts";
import { type Results, readPublished } from "./results.ts";
import { countText, mediansOf, peerRows, SERVER_OF, transferRows, updateRows } from "./rows.ts";
import { signedSteeringTable, signingTable } from "./signing-tables.ts";

const PAGES = ["README.md", "docs/benchmarks.md"];
const CHART = "docs/benchmarks/answers.svg";
const BLOCK = /(<!-- figures: ([\w-]+) -->\n)[\s\S]*?(<!-- end -->)/g;

/** Text of the pages and the chart by path. Throws if a result is incomplete. */
export function benchmarkFiles(results: Results = readPublished()): Record<string, string> {
  const blocks = blocksOf(results);
  const pages = PAGES.map((path) => [path, fill(readFileSync(join(ROOT, path), "utf8"), blocks)]);
  return { ...Object.fromEntries(pages), [CHART]: rateChart(results) };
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
  const zones = zoneRows(results, "zones");
  const tcp = tcpRows(results);
  const comparisons = {
    answers: [peers.staticRate, peers.steeredRate, peers.largeRate],
    latency: [peers.staticP50, peers.staticP99, peers.steeredP50, peers.steeredP99],
    start: [peers.smallStart, peers.largeStart, peers.smallRestart, peers.largeRestart],
    memory: [peers.smallMemory, peers.largeMemory],
    tcp: Object.values(tcp),
    "one-processor": Object.values(oneProcessorRows(results)),
    overload: Object.values(overloadRows(results)),
    forward: Object.values(forwardRows(results)),
    "ixfr-in": Object.values(ixfrRows(results)),
    secondaries: Object.values(secondariesRows(results)),
    "data-sets": Object.values(dataSetRows(results)),
    zones: Object.values(zones),
    "million-zones": Object.values(zoneRows(results, "million-zones")),
    changes: [peers.edit, ...updateRows(results)],
    transfers: transferRows(results),
  };
  const tables = Object.entries(comparisons).map(([name, rows]) => [
    name,
    rows.length === 0 ? notMeasured(name) : comparisonTable(rows),
  ]);
  const readme = comparisonTable(
    [
      peers.staticRate,
      peers.steeredRate,
      tcp["new"],
      tcp["kept"],
      peers.largeStart,
      peers.largeRestart,
      peers.smallMemory,
      peers.largeMemory,
      zones["startCpuMs"],
      zones["residentMiB"],
    ].filter((row) => row !== undefined),
  );
  const slowest = Math.max(...failoverRows(results).map(({ max }) => max));
  return {
    ...Object.fromEntries(tables),
    summary: summaryTable(Object.values(comparisons).flat()),
    readme: `${readme}\n\nA failed POP was out of all answers within ${Math.ceil(slowest)} seconds.`,
    spread: spreadText(results),
    names: namesTable(results) ?? notMeasured("names"),
    "signed-steering": signedSteeringTable(results) ?? notMeasured("signed-steering"),
    signing: signingTable(results) ?? notMeasured("signing"),
    discovery: discoveryTable(results) ?? notMeasured("discovery"),
    console: consoleTable(results) ?? notMeasured("console"),
    store: ownTables(results, "store"),
    "api-zones": ownTables(results, "api-zones"),
    "million-api-zones": ownTables(results, "million-api-zones"),
    busy: ownTables(results, "busy"),
    lost: lostText(results),
    failover: failoverTable(results),
    load: loadTable(results),
    upgrade: upgradeTable(results),
    cdn: cdnTable(results) ?? notMeasured("cdn"),
    xdp: xdpTable(results),
    "http-rate": httpRateTable(results),
    "http-latency": httpLatencyTable(results),
    sources: sourcesText(results),
  };
}

const notMeasured = (part: string): string =>
  `Not measured yet: run \`npm run bench:manual -- ${part}\`.`;

function rateChart(results: Results): string {
  const steered = mediansOf(results, "W2");
  const labels: Readonly<Record<string, string>> = {
    ...SERVER_OF,
    bare: "baseline",
    "azimuth-ts": "without addon",
  };
  const rows = mediansOf(results, "W1")
    .filter(({ server, highestRate }) => server in labels && highestRate !== null)
    .toSorted((a, b) => b.highestRate! - a.highestRate!)
    .map(({ server, highestRate }): ChartRow => {
      const kind = server === "bare" ? "limit" : server.startsWith("azimuth") ? "ours" : "peer";
      const rates = [highestRate, steered.find((one) => one.server === server)?.highestRate];
      const values = rates.map((rate) => (rate ? Number(rate.toPrecision(3)) : null));
      return { label: labels[server]!, kind, values };
    });
  const title = "Answers per second of one thread";
  const series = ["static", "steered"];
  return barChart({ title, unit: "answers per second", series, rows, digits: 0 });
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
  return `In the first two rows, a server's fastest round had up to ${factor} times the rate of its slowest. Smaller ratios may be noise.`;
}

/** Latency counts answered queries only, so losses belong beside it. */
function lostText(results: Results): string {
  const losses = (["W1", "W2"] as const).flatMap((workload) =>
    mediansOf(results, workload)
      .filter(({ server, at100k }) => server in SERVER_OF && at100k !== null && at100k.lostPart > 0)
      .map(({ server, at100k }) => {
        const kind = workload === "W1" ? "static" : "steered";
        return `${SERVER_OF[server]} ${percentText(at100k!.lostPart)} (${kind})`;
      }),
  );
  return `Queries lost at this rate: ${losses.length === 0 ? "none" : losses.join(", ")}.`;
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

function loadTable(results: Results): string {
  const { table } = results.load.results as { table: { head: string[]; rows: string[][] } };
  return markdownTable(table.head, table.rows);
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

function upgradeTable(results: Results): string {
  type Key = "upgrades" | "sent" | "lost" | "wrong" | "maxLatencyMicros" | "medianTookMs";
  const run = results.upgrade.results as Record<Key, number>;
  const head = [
    "Upgrades",
    "Queries",
    "Lost",
    "Wrong",
    "Longest latency, ms",
    "Duration, median, s",
  ];
  const counts = [run.upgrades, run.sent, run.lost, run.wrong].map(countText);
  const times = [run.maxLatencyMicros / 1000, run.medianTookMs / 1000].map(figureText);
  return markdownTable(head, [[...counts, ...times]], 0);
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
  const rows = PART_NAMES.filter((name) => name in results).map((name) => {
    const { file, environment } = results[name];
    const { commit, cpu, cores, system, node, loadAverage } = environment;
    const [load] = loadAverage as readonly number[];
    // A benchmark itself keeps all processors at work.
    const busy = load! > 2 * Number(cores) ? ", **busy with other work**" : "";
    const machine = `${cores} × ${cpu}, ${system}, Node.js ${node}${busy}`;
    return { name, file, commit: String(commit), machine };
  });
  const machines = [...new Set(rows.map(({ machine }) => machine))];
  const table = markdownTable(
    ["Part", "File in `bench/results/`", "Commit", "Machine"],
    rows.map(({ name, file, commit, machine }) => [
      name,
      `\`${file}\``,
      commit,
      String(machines.indexOf(machine) + 1),
    ]),
    3,
  );
  const versions = results.answers.environment["versions"] as object;
  const servers = Object.entries(versions)
    .filter(([name]) => ["nsd", "knot", "gdnsd"].includes(name))
    .map(([name, version]) => `${SERVER_OF[name]} ${version}`);
  const list = machines.map((machine, i) => `${i + 1}. ${machine}`).join("\n");
  return `${table}\n\n${list}\n\nVersions in the part *answers*: ${servers.join(", ")}.`;
}
