"""Reads courses and labs, and writes what a student gets."""
