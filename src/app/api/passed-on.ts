// SPDX-License-Identifier: Apache-2.0
/**
 * Sends and answers the API requests that a follower passes on to its cluster
 * (src/cluster/follow/passed.ts). The receiving server admits one like a request from another
 * machine, so it needs a token that is valid there.
 */
import { getCluster } from "../../cluster/access.ts";
import { type Arrived, openPassedLine, type PassedRequest } from "../../cluster/follow/passed.ts";
import { problemReply, type Reply } from "../../runtime/http/problem.ts";
import type { RouteRow } from "../../runtime/http/route.ts";
import { createAdmission } from "./admission.ts";
import type { AppOptions } from "./app-options.ts";
import { type ApiRequest, carryOut } from "./carry-out.ts";
import { plainAddress } from "./pace.ts";
import { routes } from "./routes.ts";

/** The gate is given an address that is not loopback, because loopback clients may need no token. */
const NON_LOOPBACK = "0.0.0.0";

type PassedFields = Pick<ApiRequest, "params" | "body" | "ifMatch">;

/**
 * Answers the requests of followers, and returns the function with which a follower passes on its
 * own.
 */
export function openPassedOn(
  stateFolder: string,
  options: Omit<AppOptions, "address">,
): NonNullable<AppOptions["passOn"]> {
  const admit = createAdmission(NON_LOOPBACK, { ...options, address: NON_LOOPBACK });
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
      headers: replyHeaders,
    } = "role" in caller
      ? await runPassedRequest(row, options, { peer, caller, follower }, text)
      : adaptRefusal(caller.reply, options);
    return { status, media, body, ...(replyHeaders && { headers: replyHeaders }) } satisfies Reply;
  };

  const line = openPassedLine<PassedRequest>(stateFolder, "request", answer);
  return async ({ id: operation }, { params, body, ifMatch }, token) => {
    // The follower may be connected to a server that has no majority.
    if (getCluster(options.view).role() === "alone") return null;

    const text = JSON.stringify({ params, body, ifMatch } satisfies PassedFields);
    const reply = await line.ask({ kind: "request", operation, token, text }).catch(() => null);
    const passed = reply as Reply | null;
    // gRPC makes its message from the document. These routes reply with JSON alone.
    return passed && { ...passed, document: JSON.parse(passed.body) };
  };
}

function runPassedRequest(
  row: RouteRow,
  options: Omit<AppOptions, "address">,
  sender: Pick<ApiRequest, "peer" | "caller" | "follower">,
  text: string,
): Promise<Reply> {
  const { params, body, ifMatch } = JSON.parse(text) as PassedFields;
  const request = {
    ...sender,
    params: pickPathParams(row, params),
    body,
    ifMatch,
    query: {},
    accept: "",
    user: undefined,
  };
  return new Promise((resolve, reject) => carryOut(row, options, request, resolve, reject));
}

/**
 * Keeps only the route's own path parameters, because no router has checked them, and the audit log
 * trusts them as the path.
 */
function pickPathParams(
  row: RouteRow,
  sent: PassedFields["params"] | undefined,
): PassedFields["params"] {
  return Object.fromEntries(Object.keys(row.params).map((name) => [name, `${sent?.[name] ?? ""}`]));
}

/**
 * Turns a 401 into a 503. The follower has accepted the token, so the client should try another
 * server, not another token.
 */
function adaptRefusal(reply: Reply, { view }: Pick<AppOptions, "view">): Reply {
  if (reply.status !== 401) return reply;
  return problemReply(
    503,
    `The request was forwarded to ${view.name()}, which does not know the token. Send the request to another server.`,
  );
}
