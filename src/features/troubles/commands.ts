// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth troubles`: fetches the list of current problems from the server, and prints each with
 * its effect and advice.
 */
import { apiCall } from "../../base/common/api.ts";
import { type Commands, withServer } from "../../runtime/terminal/command.ts";
import { ask } from "../../runtime/terminal/request.ts";
import { paint, printable } from "../../runtime/terminal/table.ts";
import { ofServer } from "../../runtime/terminal/verb-rows.ts";
import type { Clients, Trouble, TroublesDocument } from "./schemas.ts";

export const commands: Commands = {
  heading: "Observe",
  verbs: [
    {
      name: "troubles",
      summary: "show what is broken, and what to do",
      doc: "Lists the troubles of the server and its cluster, the worst first. Shows when each began, which clients it affects, and what to do.",
      arguments: [],
      options: ofServer,
      negative: "the request was refused",
      examples: [{ line: "azimuth troubles", doc: "the first command in an incident" }],
      run: (call) =>
        withServer(call, (server) =>
          ask(server, apiCall("getTroubles"), {
            print: formatTroubles,
          }),
        ),
    },
  ],
};

const STYLES = { critical: "bad", warning: "warn", notice: "dim" } as const;

export function formatTroubles({ troubles }: TroublesDocument, colour: boolean): string {
  if (troubles.length === 0) return "No troubles.\n";
  const texts = troubles.map((trouble) => {
    const head = paint(
      printable(`${trouble.severity}: ${trouble.title}`),
      STYLES[trouble.severity],
      colour,
    );
    return `${[head, ...listTroubleLines(trouble).map((line) => `  ${printable(line)}`)].join("\n")}\n`;
  });
  return texts.join("\n");
}

function listTroubleLines(trouble: Trouble): readonly string[] {
  const { since, isSinceKnown, details, count, examples, effect, clients, advice } = trouble;
  return [
    `since ${since.slice(0, 19).replace("T", " ")}Z${isSinceKnown ? "" : " or earlier"}`,
    ...details,
    ...examples.map(({ subject, detail }) => (detail ? `${subject.id}: ${detail}` : subject.id)),
    ...(examples.length > 0 && count > examples.length
      ? [`and ${count - examples.length} more`]
      : []),
    effect,
    ...(clients === null ? [] : listClientLines(clients)),
    advice,
  ];
}

function listClientLines({ regions, names, nameCount }: Clients): readonly string[] {
  const more = nameCount > names.length ? ` and ${nameCount - names.length} more` : "";
  return [
    ...regions.map(({ region, queriesPerSecond: rate, pops }) => {
      const to = pops.length === 0 ? "no healthy endpoint" : pops.join(", ");
      return `  ${region}${rate === null ? "" : `, ${rate} queries/s`}: now ${to}`;
    }),
    ...(names.length === 0 ? [] : [`  names: ${names.join(", ")}${more}`]),
  ];
}
