// SPDX-License-Identifier: Apache-2.0
/**
 * Describes a request of the latency-measuring script that a web server has proxied to the API for
 * a browser, and how the API answered it. All strings are untrusted.
 */

export interface BrowserRequest {
  readonly part: "script" | "targets" | "report";
  readonly status: number;
  /**
   * Why the request did not reach its route: a reason of src/app/api/gate.ts, or `plain` for HTTP
   * at an HTTPS port.
   */
  readonly refusal?: string | undefined;
  /** Address of the sender; "" over the control socket. */
  readonly peer: string;
  /** Parameters of the query. */
  readonly client?: string | undefined;
  readonly policy?: string | undefined;
  /** The header X-Forwarded-For. */
  readonly forwardedFor?: string | undefined;
}
