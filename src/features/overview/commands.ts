// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth top`: shows the most important data of a running server, and updates it.
 *
 * If the output is not a terminal, it prints the data once. If the server does not answer the first
 * request, the command ends. If it stops answering later, it may be restarting, and the requests
 * continue.
 */

import { type Commands, type Verb, withServer } from "../../runtime/terminal/command.ts";
import { jsonText } from "../../runtime/terminal/context.ts";
import {
  fetchDocument,
  printUnreadable,
  type ServerContext,
} from "../../runtime/terminal/request.ts";
import { isColoured } from "../../runtime/terminal/terminal.ts";
import { exitCodes, ofServer } from "../../runtime/terminal/verb-rows.ts";
import type { HistoryPoint } from "../../state/documents/documents.ts";
import { formatTopScreen, type Top } from "./text.ts";

/** Interval between polls. */
const POLL_MS = 2000;
/** Changes that one poll requests; more than fit on the screen. */
const CHANGES = 20;
/** Number of busiest names that are shown. */
const BUSIEST = 3;

const verbs: readonly Verb[] = [
  {
    name: "top",
    summary: "show POPs, rates and changes, with live updates",
    doc: "Runs until you press q or Ctrl-C. If the output is not a terminal, it is printed once.",
    arguments: [],
    options: ofServer,
    negative: "the request was refused",
    examples: [
      { line: "azimuth top", doc: "watch the server on this machine" },
      { line: "azimuth top --color never", doc: "the same without colours" },
    ],
    run: (call) => withServer(call, runTop),
  },
];

export const commands: Commands = { heading: "Observe", verbs };

async function runTop(context: ServerContext): Promise<number> {
  const { terminal, json, color } = context;
  const first = await poll(context);
  if ("code" in first) return first.code;

  if (json) {
    terminal.out(jsonText(first));
    return exitCodes.GOOD;
  }

  const colour = isColoured(terminal, "out", color);
  const { openScreen } = terminal;
  const isLive = terminal.outIsTerminal && terminal.environment["TERM"] !== "dumb";
  if (openScreen === undefined || !isLive) {
    terminal.out(formatTopScreen(first, Number.POSITIVE_INFINITY, colour));
    return exitCodes.GOOD;
  }

  let top: Top = first;
  let problem = "";
  const screen = openScreen();
  try {
    const draw = (): void => {
      const footer =
        problem === "" ? "q: quit" : `${problem.split("\n", 1)[0]} (old data; q: quit)`;
      screen.draw(`${formatTopScreen(top, screen.size().rows - 1, colour)}${footer}\n`);
    };

    for (draw(); await screen.wait(POLL_MS); draw()) {
      problem = "";
      const err = (text: string): void => void (problem += text);
      const next = await poll({ ...context, terminal: { ...terminal, err } });
      if (!("code" in next)) top = next;
    }
    return exitCodes.GOOD;
  } finally {
    screen.close();
  }
}

/** Fetches all data of the screen. On failure it prints the error and returns the exit code. */
async function poll(context: ServerContext): Promise<Top | { readonly code: number }> {
  const readers = await context.actions.readers();
  const paths = ["status", "pops", "history", `transitions?limit=${CHANGES}`];
  const documents: unknown[] = [];
  for (const path of paths) {
    const reply = await fetchDocument(context, `/api/v1/${path}`);
    if ("code" in reply) return reply;
    documents.push(reply.document);
  }

  const status = readers.status(documents[0]);
  const pops = readers.pops(documents[1]);
  const rates: readonly HistoryPoint[] | null = readers.history(documents[2]);
  const changes = readers.transitions(documents[3]);
  if (status === null || pops === null || rates === null || changes === null) {
    return { code: printUnreadable(context) };
  }

  // An older server lacks this route, so its error is not printed.
  const quiet = { ...context, terminal: { ...context.terminal, err() {} } };
  const reply = await fetchDocument(quiet, `/api/v1/busiest?limit=${BUSIEST}`);
  const busiest = "code" in reply ? null : readers.busiest(reply.document);
  return { status, pops, rates, changes, ...(busiest && { busiest }) };
}
