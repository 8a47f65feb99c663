"""The Windows builds of the Python, Go and Node.js clients under Wine, against a Linux server."""
