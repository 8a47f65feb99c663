"""Reads and checks what the program gives the client: arguments, variables and files.

settings     the arguments of `connect`; `namespace` and `holder` choose those defaults
arguments    checks the arguments of calls; `spelling` normalizes names
naming       makes a lease's name from any text
access       the file in TENURE_ACCESS_FILE; `endpoints` follows its addresses
tls, pem     certificates, bearer tokens and their files; `tickets` resumes TLS sessions
credentials  follows the changes of those files
mistakes     warnings about settings
kit          redirects sessions to the servers of `tenure.testing`
"""
