"""The optional members of ``Engine``, in one base class for each role besides running nodes."""
