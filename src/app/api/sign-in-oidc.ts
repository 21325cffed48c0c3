// SPDX-License-Identifier: Apache-2.0
/**
 * Handles the two requests of a browser that signs in by OpenID Connect: the redirect to the
 * provider, and the callback from it.
 *
 * Both need no credentials, so the server stores nothing between them. A cookie holds the random
 * seed of the flow, and ties the provider's reply to the browser that began it.
 */
import { randomBytes } from "node:crypto";
import { explainNoRole } from "../../features/sessions/person.ts";
import type { Flow } from "../../features/sessions/provider.ts";
import { SignInFailure } from "../../features/sessions/provider-failure.ts";
import type { SessionService } from "../../features/sessions/service.ts";
import { hasSameMeaning } from "../../features/sessions/table.ts";
import { problemReply, type Reply, textReply } from "../../runtime/http/problem.ts";
import type { OidcConfig } from "../../state/config/node/api.ts";
import { buildAuditEntry } from "./audit.ts";
import type { Recorder } from "./carry-out.ts";
import type { GuardedRequest } from "./guard.ts";
import { createPace } from "./pace.ts";
import { PAGE_POLICY } from "./page.ts";
import { describeCaller, readCookie, writeCookie } from "./session-cookie.ts";
import { CALLBACK_PATH, OIDC_PATH, resolveInConsole, SIGN_IN_PATH } from "./sign-in.ts";

/** A browser's request to one of the two paths. */
export interface Visit extends Pick<GuardedRequest, "headers"> {
  readonly query: URLSearchParams;
  readonly peer: string;
}

export interface SignInReply extends Reply {
  /** Values of Set-Cookie. */
  readonly cookies?: readonly string[];
}

interface SignInOptions extends Pick<Recorder, "log" | "onChange"> {
  readonly sessions?: SessionService | undefined;
}

interface Context extends Pick<Recorder, "onChange"> {
  readonly sessions: SessionService;
  readonly config: OidcConfig;
}

/** Time allowed for a sign-in: enough for a password and a second factor. */
const FLOW_SECS = 600;
const SEED_OCTETS = 32;
/** Characters of the view that the console returns to. It has to fit into the cookie. */
const VIEW_MAX = 512;
/**
 * Requests that may wait for the provider at a time, so that connections are left for clients with
 * tokens.
 */
const WAITING_MAX = 32;
/** Limits the log lines about failures of one network: ten, then one a minute. */
const FAILURE_LOG_RATE = { atOnce: 10, perSecond: 1 / 60 } as const;

const loadProvider = () => import("../../features/sessions/provider.ts");

/** Returns the handler of both paths. */
export function createOidcSignIn(options: SignInOptions) {
  const { sessions, log } = options;
  const logPace = createPace({
    rate: () => FAILURE_LOG_RATE.perSecond,
    size: () => FAILURE_LOG_RATE.atOnce,
  });
  let waiting = 0;

  return async (path: string, visit: Visit): Promise<SignInReply> => {
    const config = sessions?.config() ?? null;
    if (sessions === undefined || config === null) {
      return problemReply(
        404,
        "Sign-in by OpenID Connect is off, because node.apiAccess.oidc is not set. Use a token.",
      );
    }

    waiting += 1;
    try {
      if (waiting > WAITING_MAX)
        throw new SignInFailure(503, "Too many sign-ins are in progress. Try again in a moment.");
      const step = path === CALLBACK_PATH ? returnFromProvider : leaveForProvider;
      return await step({ ...options, sessions, config }, visit);
    } catch (error) {
      if (!(error instanceof SignInFailure)) throw error;

      const { peer } = visit;
      if (logPace.wait(peer) === 0) {
        logPace.take(peer);
        log.warn({ peer, reason: error.message }, "sign-in failed");
      }
      return showFailure(config, error);
    } finally {
      waiting -= 1;
    }
  };
}

async function leaveForProvider(context: Context, { query }: Visit): Promise<SignInReply> {
  const seed = randomBytes(SEED_OCTETS).toString("base64url");
  const location = await (await loadProvider()).beginFlow(describeFlow(context, seed));

  // The view is the part of the console's URL after "#", to which the browser returns.
  const view = Buffer.from(query.get("view") ?? "");
  // The cookie is "seed.view". A view that is too long is left out.
  const value = `${seed}.${view.length > VIEW_MAX ? "" : view.toString("base64url")}`;
  return redirect(location, [writeCookie(context.config, "flow", value, FLOW_SECS)]);
}

async function returnFromProvider(context: Context, visit: Visit): Promise<SignInReply> {
  const { config, sessions } = context;
  const [seed = "", view = ""] = readCookie(config, "flow", visit)?.split(".") ?? [];
  if (seed === "") {
    const text = `This sign-in did not begin in this browser at ${config.consoleUrl}, or took more than ${FLOW_SECS / 60} minutes.`;
    throw new SignInFailure(400, text);
  }

  const person = await (await loadProvider()).finishFlow(describeFlow(context, seed), visit.query);
  // The person's groups were read under `config`, and may mean something else after a reload.
  if (!hasSameMeaning(config, sessions.config())) {
    throw new SignInFailure(409, "The configuration has changed during the sign-in.");
  }

  const started = sessions.start(person, visit.peer);
  if (started === null) throw new SignInFailure(403, explainNoRole(person));

  const target = new URL(config.consoleUrl);
  target.hash = Buffer.from(view, "base64url").toString();
  // A lifetime of 0 deletes the cookie of the flow.
  const reply = redirect(target.href, [
    writeCookie(config, "flow", "", 0),
    writeCookie(config, "session", started.secret, config.sessionSecs),
  ]);

  const caller = describeCaller(started.session);
  const params = { subject: person.subject, role: caller.role, session: started.session.id };
  const request = { operation: "signIn", params, query: {}, user: undefined, peer: visit.peer };
  const entry = buildAuditEntry({ ...request, caller }, textReply(""), new Date());
  if (entry !== null) context.onChange?.(entry);
  return reply;
}

function describeFlow({ config, sessions }: Context, seed: string): Flow {
  const clientSecret = sessions.clientSecret(config);
  if (clientSecret instanceof Error) {
    throw new SignInFailure(503, "The client secret cannot be read; `azimuth check` says why.");
  }
  return { config, clientSecret, seed, redirectUri: resolveInConsole(config, CALLBACK_PATH) };
}

function redirect(location: string, cookies: readonly string[]): SignInReply {
  return {
    ...textReply("", 303),
    headers: { location, "referrer-policy": "no-referrer" },
    cookies,
  };
}

/** Builds the error page. The message is escaped, because it may quote the provider. */
function showFailure(config: OidcConfig, { status, message }: SignInFailure): Reply {
  const link = (path: string): string => escapeHtml(resolveInConsole(config, path));
  const page = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>Sign-in failed – Azimuth</title>
<link rel="icon" href="data:,">
<link rel="stylesheet" href="../page.css">
<main class="entrance"><div class="card">
<h1>Sign-in failed</h1>
<p class="notice notice-bad" role="alert">${escapeHtml(message)}</p>
<div class="buttons">
<a class="button" href="${link(SIGN_IN_PATH)}">Use a token</a>
<a class="button primary" href="${link(OIDC_PATH)}">Try again</a>
</div>
</div></main>
</html>
`;
  const headers = { "content-security-policy": PAGE_POLICY, "referrer-policy": "no-referrer" };
  return { ...textReply(page, status, "text/html; charset=utf-8"), headers };
}

const escapeHtml = (text: string): string =>
  text.replaceAll(/[&<>"']/g, (character) => `&#${character.charCodeAt(0)};`);
