// SPDX-License-Identifier: Apache-2.0
/** The commands that do a task in one step: each shows its preview, asks, and makes one change. */
import { absentLines } from "../../base/common/absent-text.ts";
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

    // A person who confirms has read the warnings, so they need no --force.
    let shown: readonly string[] = [];
    if (!(json && yes)) {
      const reply = await request(server, pathWith(true, force || !yes), method, body);
      if (reply.kind !== "document") return printRefusal(server, reply);
      const preview = step.read(reply.document);
      if (preview === null) return printUnreadable(server);
      const stream = json ? "err" : "out";
      terminal[stream](step.previewText(preview, isColoured(terminal, stream, color)));
      shown = preview.warnings;
    }
    if (!yes && !(await isConfirmed(terminal, step.question))) return exitCodes.NEGATIVE;

    const print = (result: Result): string =>
      linesText([
        ...warningLines(result.warnings.filter((warning) => !shown.includes(warning))),
        ...step.doneLines(result),
        ...absentLines(result),
        step.advice,
      ]);
    const path = pathWith(false, force || (!yes && shown.length > 0));
    return ask(server, { ...common, path, print });
  });
}

/** Each word is an address, or an address, `@` and its place. `usage` is the remedy of the usage error. */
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
