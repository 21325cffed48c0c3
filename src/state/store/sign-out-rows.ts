// SPDX-License-Identifier: Apache-2.0
/** The orders that end the sessions of a user on all servers. */

/** The key of a row is a name of the user. Its value is a mark, which each new order changes. */
export const SIGN_OUT_SCOPE = "sign-outs";
