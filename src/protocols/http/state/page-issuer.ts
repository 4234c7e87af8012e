/** The issuer of tokens for the web UI (OAuth 2: authorization code with PKCE, RFC 7636). */
export interface PageIssuer {
  readonly issuer: string;
  /** The client id of the web UI at the issuer. */
  readonly clientId: string;
  readonly scopes: string;
  /** Further fields of the authorization request. */
  readonly parameters: Readonly<Record<string, string>>;
  readonly authorizationUrl: string;
  /** The web UI sends its requests for tokens there. */
  readonly tokenUrl: string;
  /** Ends the session at the issuer (OpenID Connect RP-Initiated Logout). Undefined if the issuer does not support it. */
  readonly logoutUrl: string | undefined;
}
