// SPDX-License-Identifier: Apache-2.0
/**
 * The common flow of commands that do a whole task in one step, such as `azimuth steer add`: show
 * the preview of a dry run, ask for confirmation, and make one change.
 */
import { describeAbsentServers } from "../../base/common/absent-text.ts";
import { addressFromText } from "../../base/common/address.ts";
import type { Method } from "../../runtime/terminal/client.ts";
import { type Call, type Outcome, withServer } from "../../runtime/terminal/command.ts";
import { ask, printRefusal, printUnreadable, request } from "../../runtime/terminal/request.ts";
import { isColoured, isConfirmed } from "../../runtime/terminal/terminal.ts";
import { exitCodes } from "../../runtime/terminal/verb-rows.ts";
import type { ResultDocument } from "../../state/documents/schema-resources.ts";
import type { GivenAddress } from "../../state/documents/schema-steered-name.ts";
import { DRY_RUN_TEXT, linesText, warningLines } from "./result-text.ts";

export interface StepOptions {
  readonly yes?: true;
  readonly dryRun?: true;
  readonly force?: true;
}

export interface Step<Result extends ResultDocument> {
  readonly method: Method;
  readonly path: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly body?: object;
  /** The question that asks for confirmation. */
  readonly question: string;
  read(value: unknown): Result | null;
  previewText(result: Result, colour: boolean): string;
  doneLines(result: Result): readonly string[];
  /** The last line, with what to do next. */
  readonly advice: string;
}

export function runStep<Result extends ResultDocument>(
  call: Call<StepOptions>,
  step: Step<Result>,
): Promise<Outcome> {
  const { yes, dryRun, force = false } = call.options;
  const { method, body } = step;
  const pathWith = (isDry: boolean, isForced: boolean): string =>
    `${step.path}?${new URLSearchParams({ ...step.query, dryRun: `${isDry}`, force: `${isForced}` })}`;
  const common = { method, ...(body && { body }), read: () => step.read };

  return withServer(call, async (server) => {
    const { terminal, json, color } = server;
    if (dryRun) {
      const print = (result: Result, colour: boolean) =>
        step.previewText(result, colour) + DRY_RUN_TEXT;
      return ask(server, { ...common, path: pathWith(true, force), print });
    }

    // A user who confirms has read the warnings, so --force is implied.
    let shownWarnings: readonly string[] = [];
    if (!(json && yes)) {
      const reply = await request(server, pathWith(true, force || !yes), method, body);
      if (reply.kind !== "document") return printRefusal(server, reply);
      const preview = step.read(reply.document);
      if (preview === null) return printUnreadable(server);
      const stream = json ? "err" : "out";
      terminal[stream](step.previewText(preview, isColoured(terminal, stream, color)));
      shownWarnings = preview.warnings;
    }
    if (!yes && !(await isConfirmed(terminal, step.question))) return exitCodes.NEGATIVE;

    const print = (result: Result): string =>
      linesText([
        ...warningLines(result.warnings.filter((warning) => !shownWarnings.includes(warning))),
        ...step.doneLines(result),
        ...describeAbsentServers(result),
        step.advice,
      ]);
    const path = pathWith(false, force || (!yes && shownWarnings.length > 0));
    return ask(server, { ...common, path, print });
  });
}

/** Parses words of the form `address` or `address@place`. `usage` is the hint in a usage error. */
export function parseAddresses(
  words: readonly string[],
  usage: string,
): GivenAddress[] | { readonly misuse: string } {
  const addresses = words.map((word) => {
    const [address = "", ...place] = word.split("@");
    return { address, place: place.join("@") };
  });
  if (words.length === 0) return { misuse: usage };

  const wrong = words.find((_, i) => addressFromText(addresses[i]!.address) === null);
  if (wrong === undefined) return addresses;
  return { misuse: `${JSON.stringify(wrong)} is not an IP address: ${usage}` };
}
