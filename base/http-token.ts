// core: the form of a bearer token for Ottla's HTTP servers. A token is sent without a name, so nothing but
// its length protects it from guessing.

export const tokenForm = "at least 16 ASCII characters without spaces";

export const isUsableToken = (token: string): boolean => /^[!-~]{16,}$/.test(token);
