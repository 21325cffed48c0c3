// SPDX-License-Identifier: Apache-2.0
/** Implements `azimuth acme`. */
import { challengeName } from "../../control/challenge-name.ts";
import type { ChallengeStatus } from "../../control/documents.ts";
import { ask, type ServerContext } from "../../terminal/request.ts";
import { cell, printable, tableText } from "../../terminal/table.ts";

const PATH = "/api/v1/acme";

export function runAcmeAdd(
  context: ServerContext,
  name: string,
  value: string,
  duration: string,
): Promise<number> {
  return ask(context, {
    method: "POST",
    path: `${PATH}/present`,
    body: { fqdn: challengeName(name), value, for: duration },
    read: ({ challenge }) => challenge,
    print: (one) => `${printable(`${one.name} is served until ${one.until}.`)}\n`,
  });
}

export function runAcmeRemove(
  context: ServerContext,
  name: string,
  value: string,
): Promise<number> {
  return ask(context, {
    method: "POST",
    path: `${PATH}/cleanup`,
    body: { fqdn: challengeName(name), value },
    read: ({ challenge }) => challenge,
    print: ({ name, missing = false }) => {
      const result = missing
        ? "has no such value: nothing was removed"
        : "no longer has this value";
      return `${printable(`${name} ${result}.`)}\n`;
    },
  });
}

export function runAcmeList(context: ServerContext): Promise<number> {
  return ask(context, {
    path: PATH,
    read: ({ challenges }) => challenges,
    print: challengesText,
  });
}

function challengesText(list: readonly ChallengeStatus[], colour: boolean): string {
  if (list.length === 0) return "There are no challenges.\n";
  return tableText(
    [{ heading: "NAME" }, { heading: "VALUE" }, { heading: "UNTIL" }],
    list.map(({ name, value, until }) => [cell(name, "bold"), cell(value), cell(until, "dim")]),
    colour,
  );
}
