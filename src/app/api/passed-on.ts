// SPDX-License-Identifier: Apache-2.0
/**
 * Requests that a follower passes on to its cluster (src/cluster/follow/passed.ts). The server
 * that gets one admits it like a request from another machine, so it needs a token that is valid there.
 */
import { getCluster } from "../../cluster/access.ts";
import { type Arrived, openPassedLine, type PassedRequest } from "../../cluster/follow/passed.ts";
import { problemReply, type Reply } from "../../runtime/http/problem.ts";
import type { RouteRow } from "../../runtime/http/route.ts";
import { type AppOptions, createAdmission } from "./app.ts";
import { type Ask, carryOut } from "./carry-out.ts";
import { plainAddress } from "./pace.ts";
import { routes } from "./routes.ts";

/** For the gate: no loopback address, whose clients need no token. */
const ELSEWHERE = "0.0.0.0";

type Parts = Pick<Ask, "params" | "body" | "ifMatch">;

/** Answers the requests of followers, and returns what a follower passes its own on with. */
export function openPassedOn(
  stateFolder: string,
  options: Omit<AppOptions, "address">,
): NonNullable<AppOptions["passOn"]> {
  const admit = createAdmission(ELSEWHERE, { ...options, address: ELSEWHERE });
  const answer = async ({ operation, token, text, from, follower }: Arrived<PassedRequest>) => {
    const row = routes.find(({ id, isPassedOn }) => isPassedOn && id === operation);
    if (row === undefined) throw new Error("a follower cannot forward this request");
    const peer = plainAddress(from);
    const headers = { authorization: `Bearer ${token}`, "content-length": `${text.length}` };
    const caller = admit({ headers, method: row.method, peer, tls: null, follower }, row);
    const {
      status,
      media,
      body,
      headers: more,
    } = "role" in caller
      ? await run(row, options, { peer, caller, follower }, text)
      : refusalOf(caller.reply, options);
    return { status, media, body, ...(more && { headers: more }) } satisfies Reply;
  };
  const line = openPassedLine<PassedRequest>(stateFolder, "request", answer);
  return async ({ id: operation }, { params, body, ifMatch }, token) => {
    // It may be connected to a server that has no majority.
    if (getCluster(options.view).role() === "alone") return null;
    const text = JSON.stringify({ params, body, ifMatch } satisfies Parts);
    const reply = await line.ask({ kind: "request", operation, token, text }).catch(() => null);
    const passed = reply as Reply | null;
    // gRPC makes its message from the document. These routes reply with JSON alone.
    return passed && { ...passed, document: JSON.parse(passed.body) };
  };
}

function run(
  row: RouteRow,
  options: Omit<AppOptions, "address">,
  who: Pick<Ask, "peer" | "caller" | "follower">,
  text: string,
): Promise<Reply> {
  const { params, body, ifMatch } = JSON.parse(text) as Parts;
  const ask = {
    ...who,
    params: pickPathParams(row, params),
    body,
    ifMatch,
    query: {},
    accept: "",
    user: undefined,
  };
  return new Promise((resolve, reject) => carryOut(row, options, ask, resolve, reject));
}

/** No router has parsed them, and the audit log takes them for the path. */
function pickPathParams(row: RouteRow, sent: Parts["params"] | undefined): Parts["params"] {
  return Object.fromEntries(Object.keys(row.params).map((name) => [name, `${sent?.[name] ?? ""}`]));
}

/** The follower knows the token, so the client is to try another server, not another token. */
function refusalOf(reply: Reply, { view }: Pick<AppOptions, "view">): Reply {
  if (reply.status !== 401) return reply;
  return problemReply(
    503,
    `The request was forwarded to ${view.name()}, which does not know the token. Send the request to another server.`,
  );
}
