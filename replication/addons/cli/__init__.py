"""The commands of the add-ons."""
