// SPDX-License-Identifier: Apache-2.0
/**
 * Controls the BGP daemon BIRD through its control socket. The anycast routes are in protocols of
 * type `static` in BIRD's configuration. Enabling these protocols announces the routes, and
 * disabling withdraws them.
 *
 * A reply is a number of lines with a code of four digits. A hyphen after the code means that more lines
 * follow; a line that begins with a space has the code of the one before. From 8000 on codes are errors.
 */
import { connect } from "node:net";
import type { AnycastConfig } from "../../state/config/node/anycast.ts";
import { type Route, summarizeAnnounced } from "./daemon.ts";

/** How long BIRD may take for a reply. Milliseconds. */
const REPLY_MS_MAX = 5000;

/** Reply code of a row in the list of protocols: `1002-anycast4  Static  master4  up  ...`. */
const PROTOCOL = 1002;
/**
 * Reply code of a route, or of the name of its table: `1007-198.51.100.0/24 blackhole [anycast4
 * ...`.
 */
const ROUTE = 1007;
const ERROR_MIN = 8000;

export function createBird({
  socket,
  protocols,
  prefixes,
}: Pick<AnycastConfig, "socket" | "protocols" | "prefixes">): Route {
  // Each command is a single lookup, so it is fast even in a full routing table.
  const lookups = prefixes.map(({ text }) =>
    protocols.map((name) => `show route for ${text} protocol '${name}'`),
  );

  return {
    // Read in every round, because a reload of BIRD resets each protocol to the `disabled` setting
    // of its file.
    pollMs: 0,
    async read() {
      const replies = await sendCommands(
        socket,
        protocols.map((name) => `show protocols "${name}"`),
      );
      const enabled = summarizeAnnounced(replies.map(isUp));
      if (enabled !== "all") return enabled;

      for (const commands of lookups) {
        // BIRD replies with an error if it has no such route, or if the protocol is of the other
        // address family.
        const routeReplies = await sendCommands(socket, commands, { ignoresErrors: true });
        if (!routeReplies.flat().some(isRoute)) return "some";
      }
      return "all";
    },
    async set(announced) {
      const verb = announced ? "enable" : "disable";
      await sendCommands(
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

/** Reads the fourth column of the protocol's row, which is its state. */
function isUp(reply: readonly Line[]): boolean {
  const protocolLine = reply.find(({ code }) => code === PROTOCOL);
  return protocolLine?.text.trim().split(/\s+/)[3] === "up";
}

/** A route has its protocol in square brackets. The name of a table has the same code, but none. */
function isRoute({ code, text }: Line): boolean {
  return code === ROUTE && text.includes("[");
}

/**
 * Sends the commands one after the other, and returns the reply to each. Rejects at the first
 * error.
 */
function sendCommands(
  path: string,
  commands: readonly string[],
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
      if (error !== undefined) return fail(`${error.text} (${commands[replies.length - 1]})`);

      // The first reply is BIRD's greeting.
      replies.push(lines);
      const next = commands[replies.length - 1];
      if (next !== undefined) return void socket.write(`${next}\n`);

      socket.end();
      resolve(replies.slice(1));
    });
  });
}

/** The lines of a reply; null while it is not complete. */
export function readReply(text: string): readonly Line[] | null {
  const rows = text.split("\n");
  // A complete reply ends with a line break, and its last line has a space after the code.
  if (rows.pop() !== "" || !/^\d{4} /.test(rows.at(-1) ?? "")) return null;

  let code = 0;
  return rows.map((row) => {
    const match = /^(\d{4})[ -](.*)$/.exec(row);
    if (match !== null) code = Number(match[1]);
    return { code, text: match?.[2] ?? row };
  });
}
