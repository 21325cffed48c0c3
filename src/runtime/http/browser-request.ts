// SPDX-License-Identifier: Apache-2.0
/** How the API has answered a request that a web server has passed on for a browser. All texts are untrusted. */

export interface BrowserRequest {
  readonly part: "script" | "targets" | "report";
  readonly status: number;
  /** Why it has not reached its route: a reason of src/app/api/gate.ts, or `plain` for HTTP at a port for HTTPS. */
  readonly refusal?: string | undefined;
  /** Address of the sender; "" over the control socket. */
  readonly peer: string;
  /** Parameters of the query. */
  readonly client?: string | undefined;
  readonly policy?: string | undefined;
  /** The header X-Forwarded-For. */
  readonly forwardedFor?: string | undefined;
}
