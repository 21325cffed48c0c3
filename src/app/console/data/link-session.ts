// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the secret of a session that a link has started.
 *
 * Why not a cookie: browsers send those of 127.0.0.1 to all its ports, and so to any local user's
 * server. The storage belongs to one origin. The header is X-API-Key, because a proxy may want its
 * own password in Authorization.
 */

const HEADER = "x-api-key";
/** A proxy may serve several consoles under one origin. */
const STORAGE_KEY = `azimuth-session ${location.pathname.replace(/[^/]*$/, "")}`;

export const saveLinkSession = (secret: string): void => localStorage.setItem(STORAGE_KEY, secret);

/** Works as `fetch`. A session that the server refuses is forgotten, so that other credentials count. */
export async function fetchWithSession(url: string, options: RequestInit = {}): Promise<Response> {
  const secret = localStorage.getItem(STORAGE_KEY);
  if (secret === null) return fetch(url, options);

  const headers = new Headers(options.headers);
  headers.set(HEADER, secret);
  const reply = await fetch(url, { ...options, headers });
  if (reply.status !== 401) return reply;

  // Another tab may have signed in meanwhile.
  if (localStorage.getItem(STORAGE_KEY) === secret) localStorage.removeItem(STORAGE_KEY);
  return fetchWithSession(url, options);
}
