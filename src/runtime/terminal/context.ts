// SPDX-License-Identifier: Apache-2.0
/**
 * Defines the context that every command (verb) gets, and prints results, faults and errors in the
 * form that all commands share.
 */

import type { Fault } from "../../base/common/faults.ts";
import type { Actions, Refusal } from "./actions.ts";
import { reportFaults } from "./report.ts";
import { printable } from "./table.ts";
import { type ColourOption, isColoured, type Terminal } from "./terminal.ts";
import { exitCodes } from "./verb-rows.ts";

/** `Own`: the functions that the feature has added with `withActions`. */
export interface VerbContext<Own = unknown> {
  readonly actions: Actions & Own;
  readonly terminal: Terminal;
  readonly json: boolean;
  readonly color: ColourOption;
}

export function jsonText(document: unknown): string {
  return `${JSON.stringify(document, null, 2)}\n`;
}

/** Prints faults on stderr, where they are not the result of the verb. */
export function printFaults({ terminal, color }: VerbContext, faults: readonly Fault[]): void {
  const colour = isColoured(terminal, "err", color);
  terminal.err(reportFaults(faults, { colour, folder: terminal.folder }));
}

export function refuse(context: VerbContext, { error, faults = [] }: Refusal): number {
  printFaults(context, faults);
  context.terminal.err(`azimuth: ${printable(error)}\n`);
  return exitCodes.NEGATIVE;
}

export function printDocument<T>(
  { terminal, json, color }: VerbContext,
  document: T,
  text: (document: T, colour: boolean) => string,
): void {
  terminal.out(json ? jsonText(document) : text(document, isColoured(terminal, "out", color)));
}
