// SPDX-License-Identifier: Apache-2.0
/** The report of `azimuth compare` as text. */
import { paint, printable } from "../../runtime/terminal/table.ts";
import type { CompareReport, ShownExample } from "./compare.ts";
import { isHarmless, VERDICTS, type Verdict } from "./types.ts";

const EXAMPLES_MAX = 5;

/** Remarks beside the verdicts that prove less than "equal". */
const CAVEATS: Partial<Record<Verdict, string>> = {
  "spot-checked": "no difference in a smaller sample",
  "same from here": "steering by source address was not compared",
};

/** Never rounds to 0 or 100 %, because a tiny share can be a whole country. */
function formatPercent(part: number): string {
  if (part > 0 && part < 0.001) return "< 0.1 %";
  return part > 0.999 && part < 1 - 1e-9 ? "> 99.9 %" : `${(100 * part).toFixed(1)} %`;
}

export function formatCompareReport(report: CompareReport, colour: boolean): string {
  const { old, questions, queries, parts, findings, limits } = report;

  const groups = findings.map((finding) => {
    const { cause, verdict, text, isAccepted, part, examples } = finding;
    const title = paint(
      `${verdict} (${cause}${isAccepted ? ", accepted" : ""})`,
      isHarmless(finding) ? "dim" : "bad",
      colour,
    );

    const count =
      cause === "rare"
        ? ""
        : `, ${finding.questions} ${finding.questions === 1 ? "question" : "questions"}`;
    const shown = examples.slice(0, isHarmless(finding) ? 1 : EXAMPLES_MAX);
    return [
      `${title}: ${text}. ${formatPercent(part)}${count}`,
      ...shown.flatMap(formatExample),
    ].join("\n");
  });

  const totals = VERDICTS.map((verdict) => {
    const row = `${verdict.padEnd(14)}${formatPercent(parts[verdict]).padStart(9)}`;
    return parts[verdict] > 0 && CAVEATS[verdict] ? `${row}  ${CAVEATS[verdict]}` : row;
  });

  const head = `${old} and ${report.new}: ${questions} questions, ${queries} queries`;
  return `${[...groups, [head, ...totals].join("\n"), limits.join("\n")].join("\n\n")}\n`;
}

function formatExample({ dig, old, explanation, ...example }: ShownExample): readonly string[] {
  const lines = [
    `old: ${old}`,
    `new: ${example.new}`,
    ...(explanation ? [`why: ${explanation}`] : []),
  ];
  return [`  ${printable(dig)}`, ...lines.map((line) => `    ${printable(line)}`)];
}
