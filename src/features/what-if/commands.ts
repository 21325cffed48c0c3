// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth what-if` and `azimuth test`: they evaluate a configuration before it is in force,
 * without a running server.
 */

import { formatWhatIfReport, percent } from "../../reconciler/what-if/text.ts";
import { must, percentCheck, timeCheck } from "../../runtime/terminal/checks.ts";
import {
  type Call,
  type Commands,
  lazy,
  resolveArgumentPath,
  type Verb,
  withActions,
  withConfig,
} from "../../runtime/terminal/command.ts";
import { printDocument, refuse } from "../../runtime/terminal/context.ts";
import { findDistrust } from "../../runtime/terminal/remote.ts";
import { printable } from "../../runtime/terminal/table.ts";
import {
  color,
  config,
  configArgument,
  exitCodes,
  json,
} from "../../runtime/terminal/verb-rows.ts";
import { parseMoment } from "../../steering/resource/moment.ts";
import { formatTestReport } from "./text.ts";

/** Imported on first use. */
const actions = {
  whatIf: lazy(async () => (await import("../../reconciler/what-if/what-if.ts")).whatIf),
  test: lazy(async () => (await import("./expectations.ts")).testConfig),
};

export type WhatIfActions = typeof actions;

interface WhatIfOptions {
  readonly queries?: string;
  readonly roundTrips?: string;
  readonly load?: string;
  readonly resources?: string;
  readonly down?: string;
  readonly at?: string;
  readonly maxMoved?: string;
}

type WhatIfCall = Call<WhatIfOptions, WhatIfActions>;
type TestCall = Call<{ readonly file?: string }, WhatIfActions>;

const verbs: readonly Verb<WhatIfActions>[] = [
  {
    name: "what-if",
    summary: "show what a new configuration would change for clients",
    doc: "Compares a new configuration with the present one: the share of each POP before and after, the clients that move, and the POPs that would be too full. It needs no running server and changes nothing. Clients are networks of the maps, weighted by their number of IPv4 addresses, unless --queries gives others.",
    arguments: [{ name: "new", required: true, doc: "New configuration file." }],
    options: [
      {
        flags: "--queries <file>",
        doc: "Clients to evaluate: a packet capture (pcap, pcapng), or a text with an IP address or network in each line, and optionally a count.",
      },
      {
        flags: "--round-trips <file>",
        doc: "Measurements, with an address or network, a POP and milliseconds in each line. Shows the mean round trip, and how much longer it is than to the best POP.",
      },
      {
        flags: "--load <n>",
        check: must((text) => Number(text) > 0, "It must be a positive number."),
        doc: "Total load of all clients, in the unit of `capacity`. Shows how full the POPs get.",
      },
      {
        flags: "--resources <amounts>",
        check: must(
          (text) =>
            Object.values(parseAmounts(text)).every(
              (amount) => amount > 0 && Number.isFinite(amount),
            ),
          "It must be names with positive numbers, such as bandwidth=4e10.",
        ),
        doc: "With `--load`: what these clients use of additional resources, such as `bandwidth=4e10`, separated by commas. The fullest resource of each POP is shown.",
      },
      {
        flags: "--down <subjects>",
        doc: "POPs, pools or endpoints that are down, separated by commas.",
      },
      {
        flags: "--at <time>",
        check: timeCheck,
        doc: "Compare both configurations at this time, with the POPs, pools and endpoints that are `active` then; in UTC if no time zone is given.",
      },
      {
        flags: "--max-moved <percent>",
        check: percentCheck,
        doc: "Exit with code 1 if more clients than this would move.",
      },
      config,
      json,
      color,
    ],
    negative: "a configuration has an error, or more clients would move than --max-moved allows",
    examples: [
      { line: "azimuth what-if new.yaml", doc: "compare new.yaml with the configuration in use" },
      {
        line: "azimuth what-if new.yaml --load 80000 --down fra",
        doc: "the same at a load of 80,000, while the POP fra is down",
      },
      {
        line: "azimuth what-if new.yaml --max-moved 5",
        doc: "refuse a change, such as a new geographic database, that moves more than 5 % of clients",
      },
    ],
    run: (call: WhatIfCall) => withConfig(call, undefined, (before) => runWhatIf(call, before)),
  },
  {
    name: "test",
    summary: "test a configuration against its expectations",
    doc: "Reads expectations such as `clients of EU/DE are served from fra` from a file beside the configuration, and checks each. It needs no running server and changes nothing.",
    arguments: [configArgument],
    options: [
      {
        flags: "--file <file>",
        doc: "File with the expectations. Default: `azimuth.tests.yaml` for `azimuth.yaml`.",
      },
      config,
      json,
      color,
    ],
    negative: "an expectation does not hold, or a file has an error",
    examples: [
      { line: "azimuth test azimuth.yaml", doc: "check all expectations in azimuth.tests.yaml" },
    ],
    run: (call: TestCall) => withConfig(call, call.args[0], (config) => runTest(call, config)),
  },
];

export const commands: Commands = { heading: "Configuration", verbs: withActions(actions, verbs) };

/** Parses a text such as `a=1,b=2`. */
function parseAmounts(text: string): Readonly<Record<string, number>> {
  const pairs = text.split(",").map((pair) => pair.split("="));
  return Object.fromEntries(pairs.map(([name, amount]) => [name, Number(amount)]));
}

async function runWhatIf(call: WhatIfCall, before: string): Promise<number> {
  const { actions, terminal, args, options } = call;
  if (options.resources !== undefined && options.load === undefined)
    return refuse(call, { error: "--resources needs --load" });

  const report = await actions.whatIf({
    before,
    after: resolveArgumentPath(call, args[0]!),
    distrust: findDistrust(terminal),
    queries: options.queries === undefined ? null : resolveArgumentPath(call, options.queries),
    ...(options.roundTrips !== undefined && {
      roundTrips: resolveArgumentPath(call, options.roundTrips),
    }),
    load: options.load === undefined ? null : Number(options.load),
    ...(options.resources !== undefined && { resources: parseAmounts(options.resources) }),
    down: options.down?.split(",").filter((subject) => subject !== "") ?? [],
    atMs: options.at === undefined ? null : parseMoment(options.at),
  });
  if ("error" in report) return refuse(call, report);

  printDocument(call, report, formatWhatIfReport);
  // `moved` is a fraction of the clients, and the limit is a percentage.
  const mostMoved = Math.max(0, ...report.cases.map(({ moved }) => moved));
  const limit = Number(options.maxMoved ?? Number.POSITIVE_INFINITY);
  if (mostMoved * 100 <= limit) return exitCodes.GOOD;
  terminal.err(
    `azimuth: ${percent(mostMoved)} of the clients would move; the limit is ${limit} %\n`,
  );
  return exitCodes.NEGATIVE;
}

async function runTest(call: TestCall, config: string): Promise<number> {
  const file = call.options.file ?? config.replace(/(\.ya?ml)?$/, ".tests.yaml");
  const report = await call.actions.test(
    config,
    resolveArgumentPath(call, file),
    findDistrust(call.terminal),
  );
  if ("error" in report) return refuse(call, report);

  for (const line of report.warnings ?? [])
    call.terminal.err(`azimuth: warning: ${printable(line)}\n`);
  printDocument(call, report, formatTestReport);
  // `why` is null for an expectation that holds.
  return report.results.some(({ why }) => why !== null) ? exitCodes.NEGATIVE : exitCodes.GOOD;
}
