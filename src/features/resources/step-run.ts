// SPDX-License-Identifier: Apache-2.0
/**
 * The common flow of commands that do a whole task in one step, such as `azimuth steer add`: show
 * the preview of a dry run, ask for confirmation, and make one change.
 */

import { describeAbsentServers } from "../../base/common/absent-text.ts";
import { addressFromText } from "../../base/common/address.ts";
import type { ApiCall } from "../../base/common/api.ts";
import { type Call, type Outcome, withServer } from "../../runtime/terminal/command.ts";
import { ask, printRefusal, request } from "../../runtime/terminal/request.ts";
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
  buildCall(query: { readonly dryRun: boolean; readonly force: boolean }): ApiCall<Result>;
  readonly question: string;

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

  return withServer(call, async (server) => {
    const { terminal, json, color } = server;
    if (dryRun) {
      const print = (result: Result, colour: boolean) =>
        step.previewText(result, colour) + DRY_RUN_TEXT;
      return ask(server, step.buildCall({ dryRun, force }), { print });
    }

    // A user who confirms has read the warnings, so --force is implied.
    let shownWarnings: readonly string[] = [];
    if (!(json && yes)) {
      const reply = await request(server, step.buildCall({ dryRun: true, force: force || !yes }));
      if (reply.kind !== "document") return printRefusal(server, reply);
      const preview = reply.document;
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
    const isForced = force || (!yes && shownWarnings.length > 0);
    return ask(server, step.buildCall({ dryRun: false, force: isForced }), { print });
  });
}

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
