// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth top`: shows the most important data of a running server, and updates it.
 *
 * If the output is not a terminal, it prints the data once. If the server does not answer the first
 * request, the command ends. If it stops answering later, it may be restarting, and the requests
 * continue.
 */

import { apiCall } from "../../base/common/api.ts";
import { type Commands, type Verb, withServer } from "../../runtime/terminal/command.ts";
import { jsonText } from "../../runtime/terminal/context.ts";
import { fetchDocument, request, type ServerContext } from "../../runtime/terminal/request.ts";
import { isColoured } from "../../runtime/terminal/terminal.ts";
import { exitCodes, ofServer } from "../../runtime/terminal/verb-rows.ts";
import { formatTopScreen, type Top } from "./text.ts";

const POLL_MS = 2000;
/** Changes that one poll requests; more than fit on the screen. */
const CHANGES = 20;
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
  const status = await fetchDocument(context, apiCall("getStatus"));
  if ("code" in status) return status;
  const pops = await fetchDocument(context, apiCall("listPops"));
  if ("code" in pops) return pops;
  const rates = await fetchDocument(context, apiCall("getHistory"));
  if ("code" in rates) return rates;
  const changes = await fetchDocument(
    context,
    apiCall("listTransitions", { query: { limit: CHANGES } }),
  );
  if ("code" in changes) return changes;

  // The screen is of use without the busiest names, so their failure is not printed.
  const busiest = await request(context, apiCall("getBusiest", { query: { limit: BUSIEST } }));
  return {
    status: status.document,
    pops: pops.document,
    rates: rates.document,
    changes: changes.document,
    ...(busiest.kind === "document" && { busiest: busiest.document }),
  };
}
