// SPDX-License-Identifier: Apache-2.0
/**
 * BIRD by its control socket: the routes stand in protocols of type `static` of its configuration,
 * which are enabled and disabled.
 *
 * A reply is a number of lines with a code of four digits. A hyphen after the code means that more lines
 * follow; a line that begins with a space has the code of the one before. From 8000 on codes are errors.
 */
import { connect } from "node:net";
import type { AnycastConfig } from "../../state/config/node/anycast.ts";
import { holdingOf, type Route } from "./daemon.ts";

/** How long BIRD may take for a reply. Milliseconds. */
const REPLY_MS_MAX = 5000;

/** `1002-anycast4  Static  master4  up  ...`: a protocol in a table of them. */
const PROTOCOL = 1002;
/** `1007-198.51.100.0/24  blackhole [anycast4 ...`: a route, or the name of its table. */
const ROUTE = 1007;
const ERROR_MIN = 8000;

export function createBird({
  socket,
  protocols,
  prefixes,
}: Pick<AnycastConfig, "socket" | "protocols" | "prefixes">): Route {
  // Each is one lookup, also in a full routing table.
  const lookups = prefixes.map(({ text }) =>
    protocols.map((name) => `show route for ${text} protocol '${name}'`),
  );
  return {
    // A reload of BIRD returns each protocol to the `disabled` of its file.
    pollMs: 0,
    async read() {
      const replies = await talk(
        socket,
        protocols.map((name) => `show protocols "${name}"`),
      );
      const enabled = holdingOf(replies.map(isUp));
      if (enabled !== "all") return enabled;
      for (const orders of lookups) {
        // No such route is an error to BIRD, and so is a protocol of the other family.
        const found = await talk(socket, orders, { ignoresErrors: true });
        if (!found.flat().some(isRoute)) return "some";
      }
      return "all";
    },
    async set(announced) {
      const verb = announced ? "enable" : "disable";
      await talk(
        socket,
        protocols.map((name) => `${verb} "${name}"`),
      );
    },
  };
}

interface Line {
  readonly code: number;
  readonly text: string;
}

function isUp(reply: readonly Line[]): boolean {
  const found = reply.find(({ code }) => code === PROTOCOL);
  return found?.text.trim().split(/\s+/)[3] === "up";
}

function isRoute({ code, text }: Line): boolean {
  return code === ROUTE && text.includes("[");
}

/** Gives the reply to each order; rejects at the first error. */
function talk(
  path: string,
  orders: readonly string[],
  { ignoresErrors = false } = {},
): Promise<readonly (readonly Line[])[]> {
  return new Promise((resolve, reject) => {
    const socket = connect(path);
    const replies: (readonly Line[])[] = [];
    let text = "";
    const fail = (reason: string): void => {
      socket.destroy();
      reject(new Error(`BIRD at ${path}: ${reason}`));
    };
    socket.setTimeout(REPLY_MS_MAX, () => fail("no answer"));
    socket.on("error", ({ message }) => fail(message));
    socket.on("close", () => fail("the connection was closed"));
    socket.on("data", (part) => {
      text += part.toString("latin1");
      const lines = readReply(text);
      if (lines === null) return;
      text = "";
      const error = ignoresErrors ? undefined : lines.find(({ code }) => code >= ERROR_MIN);
      if (error !== undefined) return fail(`${error.text} (${orders[replies.length - 1]})`);
      // The first is a greeting.
      replies.push(lines);
      const next = orders[replies.length - 1];
      if (next !== undefined) return void socket.write(`${next}\n`);
      socket.end();
      resolve(replies.slice(1));
    });
  });
}

/** The lines of a reply; null while it is not complete. */
export function readReply(text: string): readonly Line[] | null {
  const rows = text.split("\n");
  if (rows.pop() !== "" || !/^\d{4} /.test(rows.at(-1) ?? "")) return null;
  let code = 0;
  return rows.map((row) => {
    const found = /^(\d{4})[ -](.*)$/.exec(row);
    if (found !== null) code = Number(found[1]);
    return { code, text: found?.[2] ?? row };
  });
}
