// SPDX-License-Identifier: Apache-2.0
/** The scope of the store for sign-outs, which end the sessions of a user on all servers. */

/** The key of a row is the name of a user. Its value is a mark that changes with each sign-out. */
export const SIGN_OUT_SCOPE = "sign-outs";
