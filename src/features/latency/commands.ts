// SPDX-License-Identifier: Apache-2.0
/**
 * The commands for policies that learn the fastest POP from measurements. `azimuth learning` shows
 * the latency that clients gain, and the cost of trials, which send a few clients to another POP to
 * measure it. `azimuth relearn` discards what was learned.
 */
import { type ApiDocument, apiCall } from "../../base/common/api.ts";
import { describeGain, describeRegion, formatMs } from "../../base/common/learning-text.ts";
import { type Call, type Commands, withServer } from "../../runtime/terminal/command.ts";
import { ask } from "../../runtime/terminal/request.ts";
import { cell, paint, printable, tableText } from "../../runtime/terminal/table.ts";
import { ofServer } from "../../runtime/terminal/verb-rows.ts";
import type { LearnedRegion, Learning } from "../../state/documents/schema-learning.ts";
import type { Gains } from "./gains.ts";

const ROWS_MAX = 20;

export const commands: Commands = {
  heading: "Clients and endpoints",
  verbs: [
    {
      name: "learning",
      summary: "show the gain from steering by measured latency",
      doc: "For policies with `learn`, prints the milliseconds that clients gain compared with the map, and those lost by trying other POPs. It lists the regions that have a faster POP, that are trying one and how far they are, or that are slow from every POP. With `learn: preview` it shows what `learn: on` would move.",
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
          ask(server, apiCall("getLearning", { query: { policy: call.args[0] } }), {
            print: (gains, colour) => formatGains(gains, call.options.all === true, colour),
          }),
        ),
    },
    {
      name: "relearn",
      summary: "forget learned latencies, so that they are measured anew",
      doc: "Forgets what agents and browsers have measured, on all servers of a cluster, and lists it. Give a policy, a region or a POP, or several to narrow the choice. Until new measurements compare the POPs again, their distance decides. Policies with the same map share these results. The file in a map's `latency` stays in force.",
      arguments: [
        { name: "policy", required: false, doc: "Only the map and the POPs of this policy." },
      ],
      options: [
        { flags: "--region <region>", doc: "Only this region, and those within it." },
        { flags: "--pop <pop>", doc: "Only this POP." },
        ...ofServer,
      ],
      negative: "there is no such policy, region or POP, or the server refuses",
      examples: [
        { line: "azimuth relearn --pop ams", doc: "after the routes of a POP have changed" },
        { line: "azimuth relearn www --region EU/DE", doc: "all POPs of a policy, for one region" },
      ],
      run: (call: Call<{ readonly region?: string; readonly pop?: string }>) => {
        const body = { policy: call.args[0], region: call.options.region, pop: call.options.pop };
        if (Object.values(body).every((value) => value === undefined))
          return { misuse: "relearn needs a policy, --region or --pop" };

        return withServer(call, (server) =>
          ask(server, apiCall("relearn", { body }), {
            print: formatForgotten,
          }),
        );
      },
    },
  ],
};

function formatForgotten(
  { count, results, pending }: ApiDocument<"Forgotten">,
  colour: boolean,
): string {
  const columns = [
    { heading: "MAP" },
    { heading: "REGION" },
    { heading: "POP" },
    { heading: "LATENCY", right: true },
    { heading: "BY" },
  ] as const;
  const rows = results
    .slice(0, ROWS_MAX)
    .map(({ map, region, pop, ms, source }) =>
      [map, region, pop, formatMs(ms), source].map((text) => cell(text)),
    );

  const lines: string[] = [];
  if (count === 0) lines.push("No learned result matches. Unfinished comparisons start again.");
  else {
    lines.push(
      `Forgot ${count} ${count === 1 ? "result" : "results"}, in all policies that use the same map.`,
    );
    lines.push("", tableText(columns, rows, colour).trimEnd());
  }
  if (count > rows.length) lines.push(`Not shown: ${count - rows.length}.`);

  for (const { name, reason } of pending)
    lines.push(
      printable(`${name} has not confirmed it, and forgets when it catches up: ${reason}`),
    );
  return `${lines.join("\n")}\n`;
}

function formatGains({ policies, omitted }: Gains, showsAll: boolean, colour: boolean): string {
  if (policies.length === 0)
    return "No policy learns the fastest POPs from measurements. Add `learn: on` or `learn: preview` to one.\n";

  const parts = policies.map((policy) => formatPolicyGain(policy, showsAll, colour));
  if (omitted > 0) parts.push(`${omitted} less busy policies are left out. Name one to see it.\n`);
  return parts.join("\n");
}

function formatPolicyGain(learning: Learning, showsAll: boolean, colour: boolean): string {
  const { policy, learn, isInForce, regions, popsWithoutAgent } = learning;
  const lines = [paint(`policy ${policy}, learn: ${learn}`, "bold", colour)];
  // `isInForce` means that measured latencies already choose the POPs of this policy.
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
  if (shown.length > 0) lines.push("", formatRegions(shown, isInForce, colour).trimEnd());
  if (shown.length < regions.length)
    lines.push(`Other measured regions: ${regions.length - shown.length}. --all lists them.`);
  return `${lines.join("\n")}\n`;
}

function isNotable({ mapPop, bestPop, triedPop, isSlow }: LearnedRegion): boolean {
  return bestPop !== mapPop || triedPop !== null || isSlow;
}

function formatRegions(regions: readonly LearnedRegion[], isInForce: boolean, colour: boolean) {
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
