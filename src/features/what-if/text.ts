// SPDX-License-Identifier: Apache-2.0
/** The report of `azimuth test` as text for people. */
import { paint, printable } from "../../runtime/terminal/table.ts";
import type { TestReport } from "./expectations.ts";

export function formatTestReport({ results }: TestReport, colour: boolean): string {
  const lines = results.map(({ what, why }) =>
    why === null
      ? `${paint("ok", "good", colour)}      ${printable(what)}\n`
      : `${paint("FAILED", "bad", colour)}  ${printable(what)}\n        ${printable(why)}\n`,
  );
  const failed = results.filter(({ why }) => why !== null).length;
  const total = `${results.length} expectation${results.length === 1 ? "" : "s"}`;
  return `${lines.join("")}${total}, ${failed} failed\n`;
}
