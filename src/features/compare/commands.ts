// SPDX-License-Identifier: Apache-2.0
/**
 * The command `azimuth compare`: its options, progress display and exit code. `compare.ts` does the
 * comparison.
 */

import { must, percentCheck } from "../../runtime/terminal/checks.ts";
import {
  type Call,
  type Commands,
  lazy,
  type Outcome,
  resolveArgumentPath,
  type Verb,
  withActions,
} from "../../runtime/terminal/command.ts";
import { chooseConfig } from "../../runtime/terminal/config-path.ts";
import { printDocument, refuse } from "../../runtime/terminal/context.ts";
import type { Terminal } from "../../runtime/terminal/terminal.ts";
import { color, exitCodes, json } from "../../runtime/terminal/verb-rows.ts";
import { parseServer, type ServerAddress } from "../../steering/resource/server-address.ts";
import { formatCompareReport } from "./text.ts";

/** The action of the command. Its module is loaded on first use. */
const compareActions = { compare: lazy(async () => (await import("./compare.ts")).compare) };

interface Options {
  readonly queries?: string;
  readonly accept?: string;
  readonly rate: string;
  /** A percentage, from 0 to 100. */
  readonly maxMoved: string;
}

/** Validates the address of a server. 53 is the default port. */
const check = must(
  (text) => typeof parseServer(text, 53) !== "string",
  "It must be an IP address, with or without a port.",
);

const verbs: readonly Verb<typeof compareActions>[] = [
  {
    name: "compare",
    summary: "ask two name servers the same questions, and show what differs",
    doc: "Queries all names of the configuration, or those of --queries, with client subnets from around the world. For steered names, it compares the possible answers in every region, and their shares. The report lists what was not compared. Only the two servers are contacted.",
    arguments: [
      { name: "old", required: true, check, doc: "Address of the old server." },
      { name: "new", required: true, check, doc: "Address of the new server." },
    ],
    options: [
      {
        flags: "-c, --config <file>",
        doc: "Configuration of the new server, for names, regions and explanations. Default: as for `check`.",
      },
      {
        flags: "--queries <file>",
        doc: "Questions to ask: a packet capture (pcap, pcapng), dnstap, or a name and a type in each line, as for dnsperf.",
      },
      {
        flags: "--rate <n>",
        check: must((text) => Number(text) > 0, "It must be a positive number."),
        default: "100",
        doc: "Maximum queries per second to each server.",
      },
      {
        flags: "--max-moved <percent>",
        check: percentCheck,
        default: "0",
        doc: "Percentage of the queries that may move to another endpoint without exit code 1.",
      },
      {
        flags: "--accept <file>",
        doc: "File with intended differences. Each line has a cause, such as ttl, and optionally a name and a type.",
      },
      json,
      color,
    ],
    negative: "the answers differ",
    trouble: "something could not be compared",
    examples: [
      {
        line: "azimuth compare 192.0.2.53 127.0.0.1:5300 -c azimuth.yaml",
        doc: "all names of the configuration",
      },
      {
        line: "azimuth compare 192.0.2.53 127.0.0.1:5300 --queries dns.pcap",
        doc: "the questions and clients of real traffic",
      },
    ],
    run: runCompare,
  },
];

export const commands: Commands = {
  heading: "Configuration",
  verbs: withActions(compareActions, verbs),
};

async function runCompare(call: Call<Options, typeof compareActions>): Promise<Outcome> {
  const { terminal, args, options } = call;
  const config = chooseConfig(terminal, undefined, options.config);
  // With `--queries`, the comparison also works without a configuration.
  if ("error" in config && options.queries === undefined) return { misuse: config.error };

  const path = (file: string | undefined) =>
    file === undefined ? null : resolveArgumentPath(call, file);
  const progress = createProgress(terminal);
  const report = await call.actions.compare({
    old: parseServer(args[0]!, 53) as ServerAddress,
    new: parseServer(args[1]!, 53) as ServerAddress,
    config: "path" in config ? config.path : null,
    queries: path(options.queries),
    accept: path(options.accept),
    perSecond: Number(options.rate),
    onEstimate: progress.print,
    onProgress: progress.show,
  });
  progress.end();

  if ("error" in report) {
    refuse(call, report);
    return exitCodes.USAGE;
  }

  printDocument(call, report, formatCompareReport);
  // Returns the share of queries, from 0 to 1, of the largest finding with this verdict that
  // `--accept` does not cover.
  const findPart = (verdict: string) =>
    report.findings.find((finding) => !finding.isAccepted && finding.verdict === verdict)?.part;
  const hasMoved = 100 * (findPart("moved") ?? 0) > Number(options.maxMoved);
  if (hasMoved || findPart("different") !== undefined) return exitCodes.NEGATIVE;
  // The exit code USAGE also means that something could not be compared.
  return findPart("not compared") === undefined ? exitCodes.GOOD : exitCodes.USAGE;
}

/**
 * Creates the progress display: one rewritten line on a terminal, and a new line every ten seconds
 * elsewhere.
 */
function createProgress({ err, errIsTerminal }: Terminal) {
  const everyMs = errIsTerminal ? 500 : 10_000;
  let dueAt = performance.now() + everyMs;
  // `\r` returns to the start of the line, and `\x1b[K` erases its rest.
  const end = (): void => void (errIsTerminal && err("\r\x1b[K"));
  return {
    /** Prints a line that is not overwritten. */
    print(text: string): void {
      end();
      err(`azimuth: ${text}\n`);
    },
    show(text: string): void {
      if (performance.now() < dueAt) return;
      dueAt = performance.now() + everyMs;
      err(errIsTerminal ? `\r${text}\x1b[K` : `azimuth: ${text}\n`);
    },
    end,
  };
}
