"""The request handlers of the Engine API, one module per subject."""
