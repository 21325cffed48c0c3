// SPDX-License-Identifier: Apache-2.0
/** What every command gets, and the output that all commands share. */

import { type Fault } from "../base/faults.ts";
import type { Actions } from "./actions.ts";
import { reportFaults } from "./report.ts";
import { type ColourOption, isColoured, type Terminal } from "./terminal.ts";

/** What a verb gets from the command line. */
export interface VerbContext {
  readonly actions: Actions;
  readonly terminal: Terminal;
  readonly json: boolean;
  readonly color: ColourOption;
}

/** JSON as all verbs print it. */
export function jsonText(document: unknown): string {
  return `${JSON.stringify(document, null, 2)}\n`;
}

/** Faults that are not what the verb was asked for, on stderr. */
export function tellFaults({ terminal, color }: VerbContext, faults: readonly Fault[]): void {
  const colour = isColoured(terminal, "err", color);
  terminal.err(reportFaults(faults, { colour, folder: terminal.folder }));
}
