// SPDX-License-Identifier: Apache-2.0
/** The commands that show and change which endpoints are in service. */
import { plainId } from "../../base/staged-id.ts";
import type { EndpointStatus } from "../../control/documents.ts";
import { type ForcedSubject, subjectText } from "../../control/forced.ts";
import { type ForcedAction, findSubject } from "../../control/forced-order.ts";
import { jsonText } from "../../terminal/context.ts";
import { ask, fetchDocument, type ServerContext, tellForeign } from "../../terminal/request.ts";
import { printable } from "../../terminal/table.ts";
import { isColoured } from "../../terminal/terminal.ts";
import { exitCodes } from "../../terminal/verb-rows.ts";
import { endpointsListText, forcedResultText, summaryText } from "./text.ts";

/** A summary; with `all` or the name of something a list. */
export async function runEndpoints(
  context: ServerContext,
  name: string | undefined,
  all: boolean,
): Promise<number> {
  const path = "/api/v1/endpoints";
  if (name === undefined)
    return ask(context, {
      path,
      read: ({ endpoints }) => endpoints,
      print: all ? endpointsListText : summaryText,
    });
  const { terminal } = context;
  const said = await fetchDocument(context, path);
  if ("code" in said) return said.code;
  const endpoints = (await context.actions.readers()).endpoints(said.document);
  if (endpoints === null) return tellForeign(context);
  const subject = findSubject(name, subjectsOf(endpoints));
  if ("refusal" in subject) {
    terminal.err(`azimuth: ${printable(subject.refusal)}\n`);
    return exitCodes.NEGATIVE;
  }
  const wanted = subjectText(subject);
  const own = endpoints.filter((one) =>
    subjectsOf([one]).some((each) => subjectText(each) === wanted),
  );
  const colour = isColoured(terminal, "out", context.color);
  terminal.out(context.json ? jsonText(own) : endpointsListText(own, colour));
  return exitCodes.GOOD;
}

function subjectsOf(endpoints: readonly EndpointStatus[]): readonly ForcedSubject[] {
  return (["pop", "pool", "endpoint"] as const).flatMap((scope) =>
    [...new Set(endpoints.map((one) => plainId(one[scope])))].map((id) => ({ scope, id })),
  );
}

export function runForced(
  context: ServerContext,
  action: ForcedAction,
  /** Null: all that commands have forced. */
  subject: string | null,
  options: {
    readonly for?: string;
    readonly reason?: string;
    readonly rate?: string;
    readonly force?: true;
    readonly dryRun?: true;
  },
): Promise<number> {
  const { for: duration, reason, rate, force, dryRun } = options;
  const query = new URLSearchParams({
    ...(subject === null ? { all: "true" } : { subject }),
    author: context.terminal.user(),
    ...(duration === undefined ? {} : { for: duration }),
    ...(reason === undefined ? {} : { reason }),
    ...(rate === undefined ? {} : { rate }),
    ...(force === undefined ? {} : { force: "true" }),
    ...(dryRun === undefined ? {} : { dryRun: "true" }),
  });
  const ends = action === "undrain" || action === "auto";
  return ask(context, {
    method: "POST",
    path: `/api/v1/forced/${action}?${query}`,
    read: ({ forced }) => forced,
    print: forcedResultText,
    code: ({ done, saved, shared = true, forced, lastLiving }) => {
      const isRefused = !done && force === undefined && lastLiving.length > 0;
      const remains = ends && forced !== null;
      return isRefused || remains || !saved || !shared ? exitCodes.NEGATIVE : exitCodes.GOOD;
    },
  });
}
