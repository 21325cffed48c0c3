// SPDX-License-Identifier: Apache-2.0
/** The commands for the verdicts of `push` probes: `azimuth verdict <verb>`. */

import { describeAbsentServers } from "../../base/common/absent-text.ts";
import { apiCall, type BodyOf } from "../../base/common/api.ts";
import { durationCheck, must, reasonCheck } from "../../runtime/terminal/checks.ts";
import { type Call, type Commands, type Verb, withServer } from "../../runtime/terminal/command.ts";
import { ask, type ServerContext } from "../../runtime/terminal/request.ts";
import { cell, printable, tableText } from "../../runtime/terminal/table.ts";
import { exitCodes, type GroupRow, ofServer } from "../../runtime/terminal/verb-rows.ts";

const group: GroupRow = {
  name: "verdict",
  summary: "report endpoints as up or down from your own monitoring",
  doc: "Sends and shows the verdicts of probes of the kind push. A verdict expires unless it is renewed.",
};

interface Options {
  readonly for: string;
  readonly reason?: string;
}

type State = BodyOf<"sendVerdicts">["verdicts"][number]["state"];

const verbs: readonly Verb[] = [
  {
    name: "verdict send",
    summary: "report endpoints as up or down for some time",
    doc: "The verdict applies to all servers of a cluster. Send it again to renew it.",
    arguments: [
      { name: "probe", required: true, doc: "Id of a probe of the kind push." },
      {
        name: "state",
        required: true,
        check: must((text) => /^(up|down|none)$/.test(text), "It must be up, down or none."),
        doc: "Either up or down; none cancels a verdict early.",
      },
      {
        name: "subjects",
        required: true,
        doc: "An endpoint such as www/fra1, an address or a host name. Separate several with commas.",
      },
    ],
    options: [
      {
        flags: "--for <duration>",
        check: durationCheck,
        doc: "The verdict expires after this time, such as 90s or 2h.",
        default: "5m",
      },
      { flags: "--reason <text>", check: reasonCheck, doc: "Shown with the status." },
      ...ofServer,
    ],
    negative: "there is no such probe, or no endpoint with this probe matches a subject",
    examples: [
      {
        line: "azimuth verdict send monitor down www/fra1 --for 10m",
        doc: "in a handler of your monitoring",
      },
    ],
    run: (call: Call<Options>) =>
      withServer(call, (server) => runSend(server, call.args, call.options)),
  },
  {
    name: "verdict list",
    summary: "show the verdicts that were sent",
    doc: "Prints the probe, subject, state and expiry of each verdict.",
    arguments: [],
    options: ofServer,
    negative: null,
    examples: [{ line: "azimuth verdict list", doc: "all that have not expired" }],
    run: (call) => withServer(call, runList),
  },
];

export const commands: Commands = { heading: "Clients and endpoints", groups: [group], verbs };

function runSend(
  context: ServerContext,
  [probe = "", state = "", subjects = ""]: readonly (string | undefined)[],
  { for: duration, reason = "" }: Options,
): Promise<number> {
  const verdicts = subjects
    .split(",")
    .map((subject) => ({ subject: subject.trim(), state: state as State, reason }));
  const call = apiCall("sendVerdicts", { params: { probe }, body: { verdicts, for: duration } });
  return ask(context, call, {
    print({ changed, unmatched, ...servers }) {
      const lines = [
        `${changed} of ${verdicts.length} changed.`,
        ...unmatched.map(
          (subject) => `No endpoint with the probe ${probe} matches ${subject} at the moment.`,
        ),
        ...describeAbsentServers(servers),
      ];
      return lines.map((line) => `${printable(line)}\n`).join("");
    },
    code: ({ unmatched }) =>
      unmatched.length === 0 || state === "none" ? exitCodes.GOOD : exitCodes.NEGATIVE,
  });
}

function runList(context: ServerContext): Promise<number> {
  return ask(context, apiCall("listVerdicts"), {
    print(verdicts, colour) {
      if (verdicts.length === 0) return "There are no verdicts.\n";
      const headings = ["PROBE", "SUBJECT", "STATE", "UNTIL", "BY", "REASON"];
      const rows = verdicts.map(({ probe, subject, state, until, by, reason }) => [
        cell(probe),
        cell(subject, "bold"),
        cell(state, state === "up" ? "good" : "warn"),
        cell(until, "dim"),
        cell(by || "-"),
        cell(reason),
      ]);
      return tableText(
        headings.map((heading) => ({ heading })),
        rows,
        colour,
      );
    },
  });
}
