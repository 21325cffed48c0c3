// SPDX-License-Identifier: Apache-2.0
/** The commands that take something out of service, or override its health. */
import {
  type ArgumentRow,
  type OptionRow,
  ofServer,
  type VerbRow,
} from "../../terminal/verb-rows.ts";

export const forceGroup = {
  name: "force",
  summary: "force a POP, a pool or an endpoint up or down",
  doc: "A forced state replaces the probe results until it expires or `force auto` ends it.",
} as const;

export const subjectArgument: ArgumentRow = {
  name: "subject",
  required: true,
  doc: "Id of a POP or pool, or an endpoint as pool/endpoint. If a POP and a pool have the same id, write pop:fra or pool:fra.",
};

const force: OptionRow = {
  flags: "--force",
  doc: "Make the change even if it leaves some clients without an endpoint in service.",
};
const dryRun: OptionRow = {
  flags: "--dry-run",
  doc: "Change nothing, only show which regions would move where.",
};
const begins: readonly OptionRow[] = [
  {
    flags: "--for <duration>",
    doc: "Duration, such as 90s, 15m, 2h, 1d or 1h30m. Without it, a new state has no end.",
  },
  { flags: "--reason <text>", doc: "Reason, which is shown together with the state." },
  force,
  dryRun,
  ...ofServer,
];
const ends: readonly OptionRow[] = [force, dryRun, ...ofServer];

const refused =
  "there is no such POP, pool or endpoint, or some clients would have no endpoint in service";
const remains = `${refused}, or another forced state still applies`;

export const forcedVerbs = [
  {
    name: "drain",
    summary: "take a POP, a pool or an endpoint out of service",
    doc: "The POP, pool or endpoint gets no new clients. Its present clients leave when the TTL of their answers expires.",
    arguments: [subjectArgument],
    options: [
      {
        flags: "--rate <percent>",
        doc: "Let clients leave bit by bit, such as 5%/min or 20%/h, and return at the same pace. Without it they leave at once.",
      },
      ...begins,
    ],
    negative: refused,
    examples: [
      { line: "azimuth drain fra --for 2h --reason maintenance", doc: "drain a POP for two hours" },
      {
        line: "azimuth drain fra --for 2h --rate 5%/min",
        doc: "the same, but the last clients leave after 20 minutes",
      },
      { line: "azimuth drain edge/fra1", doc: "drain one endpoint until `undrain`" },
      { line: "azimuth drain fra --dry-run", doc: "show which regions would move where" },
    ],
  },
  {
    name: "undrain",
    summary: "put a drained POP, pool or endpoint back into service",
    doc: "Its clients come back gradually, during `slowStartSecs` of their policy.",
    arguments: [subjectArgument],
    options: ends,
    negative: remains,
    examples: [{ line: "azimuth undrain fra", doc: "end the maintenance" }],
  },
  {
    name: "resume",
    summary: "put endpoints that wait after a failure back into service",
    doc: "In pools with `manualResume` or `failbackDelaySecs`, an endpoint that was down gets no clients at first when it is healthy again. This command ends the wait.",
    arguments: [subjectArgument],
    options: ends,
    negative: refused,
    examples: [
      { line: "azimuth resume edge/fra1", doc: "one endpoint gets clients again" },
      { line: "azimuth resume fra --dry-run", doc: "show which regions would move back" },
    ],
  },
  {
    name: "force down",
    summary: "force a POP, pool or endpoint down",
    doc: "Use it if the probes pass although the service does not work.",
    arguments: [subjectArgument],
    options: begins,
    negative: refused,
    examples: [
      {
        line: "azimuth force down edge/fra1 --for 30m",
        doc: "take one endpoint out for half an hour",
      },
    ],
  },
  {
    name: "force up",
    summary: "force a POP, pool or endpoint up",
    doc: "Use it if the probes fail although the service works.",
    arguments: [subjectArgument],
    options: begins,
    negative: refused,
    examples: [
      {
        line: "azimuth force up pool:edge --for 1h",
        doc: "keep a pool up while you repair its probes",
      },
    ],
  },
  {
    name: "force auto",
    summary: "end a forced state or a drain",
    doc: "The probes decide again. With --all every forced state ends, except `drain: true` in the configuration.",
    arguments: [{ ...subjectArgument, required: false }],
    options: [
      {
        flags: "--all",
        doc: "End all states that commands have forced. Used instead of a subject.",
      },
      ...ends,
    ],
    negative: remains,
    examples: [
      { line: "azimuth force auto edge/fra1", doc: "let the probes decide again" },
      { line: "azimuth force auto --all", doc: "end all drains and forced states at once" },
    ],
  },
] as const satisfies readonly VerbRow[];
