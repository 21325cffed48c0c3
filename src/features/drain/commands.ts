// SPDX-License-Identifier: Apache-2.0
/** The commands that show the health of endpoints, take them out of service, or override their health. */

import { normaliseAddress } from "../../base/common/address.ts";
import { apiCall, FORCED_OPERATIONS } from "../../base/common/api.ts";

import { plainId } from "../../base/common/staged-id.ts";
import { durationCheck, must, reasonCheck } from "../../runtime/terminal/checks.ts";
import { type Call, type Commands, type Verb, withServer } from "../../runtime/terminal/command.ts";
import { jsonText } from "../../runtime/terminal/context.ts";
import { ask, fetchDocument, type ServerContext } from "../../runtime/terminal/request.ts";
import { printable } from "../../runtime/terminal/table.ts";
import { isColoured } from "../../runtime/terminal/terminal.ts";
import {
  type ArgumentRow,
  exitCodes,
  type GroupRow,
  type OptionRow,
  ofServer,
} from "../../runtime/terminal/verb-rows.ts";
import type { EndpointStatus } from "../../state/documents/documents.ts";
import { type ForcedSubject, subjectText } from "../../steering/planning/forced.ts";
import { parseRate, RATE_WORDS } from "../../steering/planning/forced-durations.ts";
import type { ForcedAction } from "../../steering/planning/forced-order.ts";
import { findSubject, isSubjectOrAddress } from "../../steering/planning/forced-subjects.ts";
import { formatForcedResult } from "./forced-text.ts";
import { formatEndpointList, formatEndpointSummary } from "./text.ts";

const group: GroupRow = {
  name: "force",
  summary: "force a POP, a pool or an endpoint up or down",
  doc: "A forced state replaces the probe results until it expires or `force auto` ends it.",
};

const subjectArgument: ArgumentRow = {
  name: "subject",
  required: true,
  check: must(isSubjectOrAddress, "It is not a POP, pool or endpoint."),
  doc: "Id of a POP or pool, an endpoint as pool/endpoint, or an IP address for its endpoints in all pools. If a POP and a pool have the same id, write pop:fra or pool:fra.",
};

const force: OptionRow = {
  flags: "--force",
  doc: "Make the change even if it leaves some clients without an endpoint in service.",
};
const dryRun: OptionRow = {
  flags: "--dry-run",
  doc: "Change nothing, only show which regions would move where.",
};
/** Options of the verbs that set a forced state. */
const setOptions: readonly OptionRow[] = [
  {
    flags: "--for <duration>",
    check: durationCheck,
    doc: "Duration, such as 90s, 15m, 2h, 1d or 1h30m. Without it, a new state does not expire.",
  },
  {
    flags: "--reason <text>",
    check: reasonCheck,
    doc: "Reason, which is shown together with the state.",
  },
  force,
  dryRun,
  ...ofServer,
];
const endOptions: readonly OptionRow[] = [force, dryRun, ...ofServer];

const refused =
  "there is no such POP, pool or endpoint, or some clients would have no endpoint in service";
const refusedOrStillForced = `${refused}, or another forced state still applies`;

const verbs: readonly Verb[] = [
  {
    name: "endpoints",
    summary: "show the health of the endpoints",
    doc: "Prints the number of endpoints by POP and pool, and each endpoint that is not up, with the reason. With a name or --all, it prints one line for each probed address.",
    arguments: [{ ...subjectArgument, required: false }],
    options: [{ flags: "--all", doc: "List every endpoint." }, ...ofServer],
    negative: "there is no such POP, pool or endpoint",
    examples: [
      { line: "azimuth endpoints", doc: "a summary, and all endpoints that are not up" },
      { line: "azimuth endpoints fra", doc: "all endpoints of one POP" },
      { line: "azimuth endpoints --json", doc: "all endpoints as JSON" },
    ],
    run: (call: Call<{ readonly all?: true }>) =>
      withServer(call, (server) => runEndpoints(server, call.args[0], call.options.all === true)),
  },
  {
    name: "drain",
    summary: "take a POP, a pool, an endpoint or a machine out of service",
    doc: "The POP, pool or endpoint gets no new clients. Its present clients leave when the TTL of their answers expires.",
    arguments: [subjectArgument],
    options: [
      {
        flags: "--rate <percent>",
        check: must((text) => parseRate(text) !== null, `It must be a rate ${RATE_WORDS}.`),
        doc: "Move clients away gradually, such as 5%/min or 20%/h, and return at the same pace. Without it they leave at once.",
      },
      ...setOptions,
    ],
    negative: refused,
    examples: [
      { line: "azimuth drain fra --for 2h --reason maintenance", doc: "drain a POP for two hours" },
      {
        line: "azimuth drain fra --for 2h --rate 5%/min",
        doc: "the same, but the last clients leave after 20 minutes",
      },
      { line: "azimuth drain edge/fra1", doc: "drain one endpoint until `undrain`" },
      { line: "azimuth drain 192.0.2.11", doc: "drain a machine in all pools" },
      { line: "azimuth drain fra --dry-run", doc: "show which regions would move where" },
    ],
    run: createForceHandler("drain"),
  },
  {
    name: "undrain",
    summary: "put a drained POP, pool or endpoint back into service",
    doc: "Its clients come back gradually, during `slowStartSecs` of their policy.",
    arguments: [subjectArgument],
    options: endOptions,
    negative: refusedOrStillForced,
    examples: [{ line: "azimuth undrain fra", doc: "end the maintenance" }],
    run: createForceHandler("undrain"),
  },
  {
    name: "resume",
    summary: "return recovered endpoints to service without further delay",
    doc: "In pools with `manualResume` or `failbackDelaySecs`, an endpoint that was down gets no clients at first when it is healthy again. This command ends the wait.",
    arguments: [subjectArgument],
    options: endOptions,
    negative: refused,
    examples: [
      { line: "azimuth resume edge/fra1", doc: "one endpoint gets clients again" },
      { line: "azimuth resume fra --dry-run", doc: "show which regions would move back" },
    ],
    run: createForceHandler("resume"),
  },
  {
    name: "force down",
    summary: "force a POP, pool or endpoint down",
    doc: "Use it if the probes pass although the service does not work.",
    arguments: [subjectArgument],
    options: setOptions,
    negative: refused,
    examples: [
      {
        line: "azimuth force down edge/fra1 --for 30m",
        doc: "take one endpoint out for half an hour",
      },
    ],
    run: createForceHandler("down"),
  },
  {
    name: "force up",
    summary: "force a POP, pool or endpoint up",
    doc: "Use it if the probes fail although the service works.",
    arguments: [subjectArgument],
    options: setOptions,
    negative: refused,
    examples: [
      {
        line: "azimuth force up pool:edge --for 1h",
        doc: "keep a pool up while you repair its probes",
      },
    ],
    run: createForceHandler("up"),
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
      ...endOptions,
    ],
    negative: refusedOrStillForced,
    examples: [
      { line: "azimuth force auto edge/fra1", doc: "let the probes decide again" },
      { line: "azimuth force auto --all", doc: "end all drains and forced states at once" },
    ],
    run: createForceHandler("auto"),
  },
];

export const commands: Commands = { heading: "Clients and endpoints", groups: [group], verbs };

/** Prints a summary of all endpoints, or a full list if `all` is set or `name` selects some. */
async function runEndpoints(
  context: ServerContext,
  name: string | undefined,
  all: boolean,
): Promise<number> {
  const call = apiCall("listEndpoints");
  if (name === undefined)
    return ask(context, call, { print: all ? formatEndpointList : formatEndpointSummary });

  const { terminal } = context;
  const reply = await fetchDocument(context, call);
  if ("code" in reply) return reply.code;

  const selected = selectEndpoints(reply.document, name);
  if ("refusal" in selected) {
    terminal.err(`azimuth: ${printable(selected.refusal)}\n`);
    return exitCodes.NEGATIVE;
  }

  const colour = isColoured(terminal, "out", context.color);
  terminal.out(context.json ? jsonText(selected) : formatEndpointList(selected, colour));
  return exitCodes.GOOD;
}

function selectEndpoints(
  endpoints: readonly EndpointStatus[],
  name: string,
): readonly EndpointStatus[] | { readonly refusal: string } {
  const subject = findSubject(name, listDistinctSubjects(endpoints));
  if ("refusal" in subject) {
    // `unknown` means that no POP, pool or endpoint has this name. It may then be an IP address.
    const address = subject.unknown ? normaliseAddress(name) : null;
    if (address === null) return subject;

    const matching = endpoints.filter(({ v4, v6 }) => v4 === address || v6 === address);
    return matching.length > 0 ? matching : { refusal: `no endpoint has the address ${address}` };
  }

  const wanted = subjectText(subject);
  // A member, one address of an endpoint with a host name, is selected together with its endpoint.
  return endpoints.filter(
    (endpoint) =>
      plainId(endpoint.memberOf ?? "") === wanted ||
      listDistinctSubjects([endpoint]).some((candidate) => subjectText(candidate) === wanted),
  );
}

function listDistinctSubjects(endpoints: readonly EndpointStatus[]): readonly ForcedSubject[] {
  return (["pop", "pool", "endpoint"] as const).flatMap((scope) =>
    [...new Set(endpoints.map((endpoint) => plainId(endpoint[scope])))].map((id) => ({
      scope,
      id,
    })),
  );
}

interface ForcedOptions {
  readonly for?: string;
  readonly reason?: string;
  readonly rate?: string;
  readonly force?: true;
  readonly dryRun?: true;
  readonly all?: true;
}

function createForceHandler(action: ForcedAction): Verb["run"] {
  return (call: Call<ForcedOptions>) => {
    const { args, options } = call;
    // `force auto` needs exactly one of a subject and --all.
    if (action === "auto" && (args[0] === undefined) !== (options.all === true)) {
      return { misuse: "force auto needs either a POP, pool, endpoint or address, or --all" };
    }
    return withServer(call, (server) => runForced(server, action, args[0] ?? null, options));
  };
}

function runForced(
  context: ServerContext,
  action: ForcedAction,
  /** Null means all states that commands have forced. */
  subject: string | null,
  options: ForcedOptions,
): Promise<number> {
  const { for: duration, reason, rate, force, dryRun } = options;
  const terms = { author: context.terminal.user(), for: duration, reason, rate, force, dryRun };
  const call =
    subject === null
      ? apiCall("forceAuto", { query: { all: true, ...terms } })
      : apiCall(FORCED_OPERATIONS[action], { query: { subject, ...terms } });

  const endsState = action === "undrain" || action === "auto";
  return ask(context, call, {
    print: formatForcedResult,
    /**
     * The exit code. `lastLiving` lists the policies whose clients would lose their last endpoint,
     * so a dry run (`done` is false) shows that the order would be refused. `shared` is false if
     * the order did not reach the whole cluster.
     */
    code: ({ done, saved, shared = true, forced, lastLiving }) => {
      const isRefused = !done && force === undefined && lastLiving.length > 0;
      const isStillForced = endsState && forced !== null;
      return isRefused || isStillForced || !saved || !shared ? exitCodes.NEGATIVE : exitCodes.GOOD;
    },
  });
}
