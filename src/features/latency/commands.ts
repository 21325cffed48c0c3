// SPDX-License-Identifier: Apache-2.0
/** `azimuth learning`: what measured latencies gain, and what trying costs. */
import { describeGain, describeRegion, formatMs } from "../../base/learning-text.ts";
import type { LearnedRegion, Learning } from "../../documents/schema-learning.ts";
import { type Call, type Commands, withServer } from "../../terminal/command.ts";
import { ask } from "../../terminal/request.ts";
import { cell, paint, printable, tableText } from "../../terminal/table.ts";
import { ofServer } from "../../terminal/verb-rows.ts";
import type { Gains } from "./gains.ts";

const ROWS_MAX = 20;

export const commands: Commands = {
  heading: "Clients and endpoints",
  verbs: [
    {
      name: "learning",
      summary: "show the gain from steering by measured latency",
      doc: "For policies with `learn`, prints the milliseconds that clients gain compared with the map, and those lost by trying other POPs. It lists the regions that have a faster POP, that are trying one, or that are slow from every POP. With `learn: preview` it shows what `learn: on` would move.",
      arguments: [
        { name: "policy", required: false, doc: "Default: the 20 busiest policies that learn." },
      ],
      options: [{ flags: "--all", doc: "List every measured region." }, ...ofServer],
      negative: "there is no such policy",
      examples: [
        { line: "azimuth learning", doc: "the gain of each policy" },
        { line: "azimuth learning www --all", doc: "all measured regions of one policy" },
      ],
      run: (call: Call<{ readonly all?: true }>) =>
        withServer(call, (server) =>
          ask(server, {
            path: `/api/v1/learning?${new URLSearchParams({ policy: call.args[0] ?? "" })}`,
            read: () => (document) => document as Gains,
            print: (gains, colour) => printGains(gains, call.options.all === true, colour),
          }),
        ),
    },
  ],
};

function printGains({ policies, omitted }: Gains, showsAll: boolean, colour: boolean): string {
  if (policies.length === 0)
    return "No policy learns the fastest POPs from measurements. Add `learn: on` or `learn: preview` to one.\n";

  const parts = policies.map((policy) => printPolicy(policy, showsAll, colour));
  if (omitted > 0) parts.push(`${omitted} less busy policies are left out. Name one to see it.\n`);
  return parts.join("\n");
}

function printPolicy(learning: Learning, showsAll: boolean, colour: boolean): string {
  const { policy, learn, isInForce, regions, popsWithoutAgent } = learning;
  const lines = [paint(`policy ${policy}, learn: ${learn}`, "bold", colour)];
  if (regions.length > 0) lines.push(describeGain(learning));
  else if (learn === "off" && !isInForce)
    lines.push("Add `learn: preview` to see what it would gain.");
  else
    lines.push(
      "No region has enough measurements yet. They come from agents, browsers or the map's file.",
    );
  if (popsWithoutAgent.length > 0)
    lines.push(
      printable(
        `POPs that are not tried, because no agent reports latencies: ${popsWithoutAgent.join(", ")}`,
      ),
    );

  const shown = showsAll ? regions : regions.filter(isNotable).slice(0, ROWS_MAX);
  if (shown.length > 0) lines.push("", printRegions(shown, isInForce, colour).trimEnd());
  if (shown.length < regions.length)
    lines.push(`Other measured regions: ${regions.length - shown.length}. --all lists them.`);
  return `${lines.join("\n")}\n`;
}

function isNotable({ mapPop, bestPop, triedPop, isSlow }: LearnedRegion): boolean {
  return bestPop !== mapPop || triedPop !== null || isSlow;
}

function printRegions(regions: readonly LearnedRegion[], isInForce: boolean, colour: boolean) {
  const columns = [
    { heading: "REGION" },
    { heading: "TRAFFIC", right: true },
    { heading: "MAP" },
    { heading: "FASTEST" },
    { heading: "LATENCY", right: true },
    { heading: "GAIN", right: true },
    { heading: "NOTE" },
  ] as const;
  const rows = regions.map((region) => [
    cell(region.region),
    cell(`${(100 * region.trafficRatio).toFixed(1)} %`),
    cell(region.mapPop),
    cell(region.bestPop),
    cell(formatMs(region.bestMs)),
    cell(region.gainMs === null ? "-" : formatMs(region.gainMs)),
    cell(describeRegion(region, isInForce), region.isSlow ? "warn" : "plain"),
  ]);
  return tableText(columns, rows, colour);
}
